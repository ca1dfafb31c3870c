package replicate

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
)

// recordingSource records the ids that are requested from s.
func recordingSource(s Source, asked *[]chunk.ID) *source {
	var mu sync.Mutex
	return &source{Source: s, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
		mu.Lock()
		*asked = append(*asked, want...)
		mu.Unlock()
		return s.Fetch(ctx, want, singly(fn))
	}}
}

// Run stores the nodes that Peek read and does not request them again.
func TestRunReusesPeekedNodes(t *testing.T) {
	w := smallFixture(t, 24<<20)
	var before []chunk.ID
	m := &progressChecker{t: t}
	p, err := Peek(t.Context(), optionsFor(t, w.to, w.v1, m, recordingSource(newRegionSource("a", w.from, w.to), &before)))
	if err != nil || len(before) != 4 || len(p.frames) == 0 {
		t.Fatalf("%d nodes asked for in %d frames, want the roots and what is below them; %v", len(before), len(p.frames), err)
	}
	if m.last.Wire != 0 {
		t.Errorf("progress before the copy: %+v", m.last)
	}
	for _, other := range []bool{false, true} {
		disk, data := w.v1, w.d1
		if other {
			disk, data = w.v2, w.d2 // a disk that was not peeked
		}
		v := w.to.View()
		out := w.to.Writer(v)
		var asked []chunk.ID
		o := optionsFor(t, w.to, disk, &progressChecker{t: t}, newRegionSource("a", w.from, w.to))
		o.Streams, o.Peeked = 1, p
		o.Sources = []Source{recordingSource(o.Sources[0], &asked)}
		err := Run(t.Context(), NewTarget(v, out), o)
		if err != nil {
			t.Fatal(err)
		}
		again := slices.ContainsFunc(asked, func(id chunk.ID) bool { return slices.Contains(before, id) })
		if roots := slices.Contains(asked, disk.Root); again || roots != other {
			t.Errorf("other disk %t: asked for what was peeked %t, for its root %t", other, again, roots)
		}
		w.to.Finish(out, disk)
		w.to.Check(disk, data)
	}
}

// If a source sends the top nodes along with the root, Peek needs one request, and those nodes are kept.
func TestTopNodesArriveWithRoot(t *testing.T) {
	w := smallFixture(t, 24<<20)
	h := newRegionSource("a", w.from, w.to)
	h.disk = Identity{Root: w.v1.Root, Table: w.v1.Table}
	first, err := manifest.Beginning(t.Context(), h.view, w.v1.Root, w.v1.Table)
	if err != nil {
		t.Fatal(err)
	}
	var asked []chunk.ID
	o := optionsFor(t, w.to, w.v1, &progressChecker{t: t}, recordingSource(h, &asked))
	if o.Peeked, err = Peek(t.Context(), o); err != nil || h.asked.Load() != 1 {
		t.Fatalf("%d requests, want 1; %v", h.asked.Load(), err)
	}
	v := w.to.View()
	out := w.to.Writer(v)
	if err := Run(t.Context(), NewTarget(v, out), o); err != nil {
		t.Fatal(err)
	}
	for _, id := range first {
		times := 0
		for _, a := range asked {
			if a == id {
				times++
			}
		}
		if root := id == w.v1.Root || id == w.v1.Table; times > 1 || root != (times == 1) {
			t.Errorf("%s, a root %t, was asked for %d times", id.Short(), root, times)
		}
	}
	w.to.Finish(out, w.v1)
	w.to.Check(w.v1, w.d1)
}

// Peek keeps nothing from a corrupt or hanging source, and Run still succeeds afterwards.
func TestPeekVerifiesFrames(t *testing.T) {
	w := smallFixture(t, 24<<20)
	h := newRegionSource("a", w.from, w.to)
	corruptions := altered(h, func(_ int, stored []byte, refs []chunk.Ref, pass pass) error {
		bad := slices.Clone(stored)
		bad[len(bad)-1] ^= 1
		return pass(bad, refs)
	})
	p, err := Peek(t.Context(), optionsFor(t, w.to, w.v1, &progressChecker{t: t}, corruptions))
	if !errors.Is(err, ErrNoSource) || len(p.frames) != 0 {
		t.Errorf("%d frames, %v, want none and ErrNoSource", len(p.frames), err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	hangs := &source{Source: h, fetch: func(ctx context.Context, _ []chunk.ID, _ pass) ([]chunk.ID, error) {
		cancel()
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	if p, err = Peek(ctx, optionsFor(t, w.to, w.v1, &progressChecker{t: t}, hangs)); !errors.Is(err, context.Canceled) || len(p.frames) != 0 {
		t.Errorf("%d frames, %v, want none and the context's error", len(p.frames), err)
	}
	v := w.to.View()
	out := w.to.Writer(v)
	o := optionsFor(t, w.to, w.v1, &progressChecker{t: t}, h)
	o.Peeked = p
	if err := Run(t.Context(), NewTarget(v, out), o); err != nil {
		t.Fatal(err)
	}
	w.to.Finish(out, w.v1)
	w.to.Check(w.v1, w.d1)
}

// A valid node from a corrupt frame must not count as stored.
func TestNodesOfCorruptFrameAreRequestedAgain(t *testing.T) {
	w := smallFixture(t, 24<<20)
	h := newRegionSource("a", w.from, w.to)
	root, err := manifest.Open(t.Context(), h.view, w.v1.Root)
	if err != nil {
		t.Fatal(err)
	}
	top, err := h.view.Node(t.Context(), root.Top)
	if err != nil {
		t.Fatal(err)
	}
	// The frame has a valid node that was not requested yet, and a corrupt root.
	corruptions := &source{Source: h, fetch: func(_ context.Context, _ []chunk.ID, fn pass) ([]chunk.ID, error) {
		stored, _, err := frame.Encode(nil, slices.Concat(top, []byte("no root")), nil)
		if err != nil {
			t.Error(err)
		}
		return nil, fn(stored, []chunk.Ref{{ID: root.Top, Length: uint32(len(top))}, {ID: w.v1.Root, Length: 7}})
	}}
	var asked []chunk.ID
	if _, err := copyTo(t, w.to, w.v1, Identity{}, nil, corruptions, recordingSource(h, &asked)); err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(asked, root.Top) {
		t.Error("the node below the root was not requested again")
	}
	w.to.Check(w.v1, w.d1)
}
