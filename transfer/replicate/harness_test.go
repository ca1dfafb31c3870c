package replicate

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
	"loggia/transfer/wire"
)

// regionSource serves a region's data in the wire format. Received frames use memory from the receiver's pool.
type regionSource struct {
	name  string
	view  *repository.View
	o     serve.Options
	there *buffer.Pool // the receiver's pool
	disk  Identity     // if set, this disk's top nodes are sent with its root

	asked  atomic.Int64 // requests
	stored atomic.Int64 // bytes of frames sent
}

func newRegionSource(name string, from, to *servetest.Region) *regionSource {
	return &regionSource{name: name, view: from.View(), there: to.Scratch,
		o: serve.Options{Pool: from.Reads, Decoder: from.Decoder, Encoder: from.Encoder, Unchecked: true}} // Run verifies
}

func (h *regionSource) Name() string { return h.name }

func (h *regionSource) Fetch(ctx context.Context, want []chunk.ID, fn func(frames []Arrived) error) (missing []chunk.ID, err error) {
	h.asked.Add(1)
	// Allocate before the request, as package peer does. Otherwise the sender holds memory while the receiver waits for
	// some.
	buf, err := h.there.Get(ctx, wire.MaxRecord)
	if err != nil {
		return nil, err
	}
	defer buf.Release()
	ctx, cancel := context.WithCancel(ctx)
	r, w := io.Pipe()
	defer context.AfterFunc(ctx, func() { r.CloseWithError(ctx.Err()) })()
	var sending sync.WaitGroup
	defer sending.Wait()
	defer r.Close()
	defer cancel()
	sending.Go(func() {
		out := wire.NewWriter(w)
		want, err := serve.Beginning(ctx, h.view, h.disk.Root, h.disk.Table, want, h.o, out)
		if err == nil {
			_, err = serve.Frames(ctx, h.view, want, h.o, out)
		}
		w.CloseWithError(errors.Join(err, out.End()))
	})
	in := wire.NewReader(r, buf.Bytes())
	for {
		rec, err := in.Next()
		switch {
		case errors.Is(err, io.EOF):
			return missing, nil
		case err != nil:
			return missing, err
		case rec.Kind == wire.KindMissing:
			missing = append(missing, rec.IDs...)
			continue
		}
		h.stored.Add(int64(len(rec.Data)))
		if err := fn([]Arrived{{Stored: rec.Data, Refs: rec.Refs}}); err != nil {
			return missing, err
		}
	}
}

// pass is a callback for one frame.
type pass func(stored []byte, refs []chunk.Ref) error

// singly adapts a callback for one frame to batches.
func singly(fn pass) func(frames []Arrived) error {
	return func(frames []Arrived) error {
		for _, f := range frames {
			if err := fn(f.Stored, f.Refs); err != nil {
				return err
			}
		}
		return nil
	}
}

// source is a Source whose Fetch is supplied by the test, and delivers one frame at a time.
type source struct {
	Source
	fetch func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error)
}

func (s *source) Fetch(ctx context.Context, want []chunk.ID, fn func([]Arrived) error) ([]chunk.ID, error) {
	return s.fetch(ctx, want, func(stored []byte, refs []chunk.Ref) error { return fn([]Arrived{{Stored: stored, Refs: refs}}) })
}

// batchingSource delivers frames in batches of up to n, after passing each batch to change.
type batchingSource struct {
	Source
	n      int
	change func(want []chunk.ID, frames []Arrived) // may be nil
}

func (s *batchingSource) Fetch(ctx context.Context, want []chunk.ID, fn func([]Arrived) error) ([]chunk.ID, error) {
	var held []Arrived
	show := func() error {
		frames := held
		held = nil
		if s.change != nil {
			s.change(want, frames)
		}
		return fn(frames)
	}
	missing, err := s.Source.Fetch(ctx, want, singly(func(stored []byte, refs []chunk.Ref) error {
		if held = append(held, Arrived{Stored: bytes.Clone(stored), Refs: slices.Clone(refs)}); len(held) < s.n {
			return nil
		}
		return show()
	}))
	if err == nil && len(held) > 0 {
		err = show()
	}
	return missing, err
}

// altered passes every frame from s through alter.
func altered(s Source, alter func(n int, stored []byte, refs []chunk.Ref, pass pass) error) *source {
	var n atomic.Int64
	return &source{Source: s, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
		return s.Fetch(ctx, want, singly(func(stored []byte, refs []chunk.Ref) error {
			return alter(int(n.Add(1)), stored, refs, fn)
		}))
	}}
}

func identity(d intake.Result) Identity { return Identity{Root: d.Root, Table: d.Table} }

// progressChecker checks that progress never decreases, and keeps the last report.
type progressChecker struct {
	t    testing.TB
	last Progress
}

func (m *progressChecker) notify(p Progress) {
	l := m.last
	if p.Total < l.Total || p.Have < l.Have || p.Sent < l.Sent || p.Wire < l.Wire || p.Have+p.Sent > p.Total {
		m.t.Errorf("progress from %+v to %+v", l, p)
	}
	m.last = p
}

func optionsFor(t testing.TB, to *servetest.Region, d intake.Result, m *progressChecker, sources ...Source) Options {
	return Options{Disk: identity(d), Sources: sources, TempDir: t.TempDir(), Pool: to.Scratch, Decoder: to.Decoder, Progress: m.notify}
}

// copyTo replicates a disk under a new lease, and commits it on success.
func copyTo(t testing.TB, to *servetest.Region, d intake.Result, base Identity, adopt []uint64, sources ...Source) (Progress, error) {
	t.Helper()
	v := to.View()
	w := to.Writer(v, adopt...)
	m := &progressChecker{t: t}
	o := optionsFor(t, to, d, m, sources...)
	o.Base = base
	if err := Run(t.Context(), NewTarget(v, w), o); err != nil {
		w.Close()
		return m.last, err
	}
	if p := m.last; p.Have+p.Sent != p.Total {
		t.Errorf("at the end %+v", p)
	}
	to.Finish(w, d)
	return m.last, nil
}

func testDecoder(t testing.TB) *codec.Decoder {
	t.Helper()
	dec, err := codec.NewDecoder(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(dec.Close)
	return dec
}

// check verifies that the second disk can be read completely through out, which has finished.
func check(t testing.TB, w *fixture, out *repository.Writer) {
	t.Helper()
	ctx := t.Context()
	root, err := manifest.Open(ctx, out, w.v2.Root)
	if err != nil {
		t.Fatal(err)
	}
	frames := map[chunk.ID][]byte{} // decompressed
	// read verifies the frame of a chunk. The comparison makes a second hash of the chunk unnecessary.
	read := func(id chunk.ID) []byte {
		loc, ok, err := out.Lookup(id)
		if err != nil || !ok {
			t.Fatalf("chunk %s: found %t, %v", id.Short(), ok, err)
		}
		if frames[loc.FrameID] == nil {
			stored, err := w.to.Repo.ReadFrame(ctx, loc, nil)
			if err != nil {
				t.Fatal(err)
			}
			frames[loc.FrameID], err = frame.Decode(nil, stored, w.to.Decoder)
			if err != nil {
				t.Fatal(err)
			}
		}
		return frames[loc.FrameID][loc.PlainOffset:][:loc.Length]
	}
	got := make(servetest.Disk, root.Length)
	err = manifest.Walk(ctx, out, root, func(span int64, leaf *manifest.Leaf) error {
		at := span * int64(root.Params.Span)
		for _, e := range leaf.Entries {
			if !e.Hole() {
				copy(got[at:], read(e.ID))
			}
			at += int64(e.Length)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, w.d2) {
		t.Fatal("the target holds another disk")
	}
}

// downloadSize returns the bytes of frames that an empty region downloads for a disk. That is less than d.Stored if
// the disk repeats data, because d.Stored counts a frame once for each span that lists it.
func downloadSize(t testing.TB, from *servetest.Region, d intake.Result) int64 {
	t.Helper()
	empty := servetest.New(t, servetest.Memory())
	h := newRegionSource("a", from, empty)
	if _, err := copyTo(t, empty, d, Identity{}, nil, h); err != nil {
		t.Fatal(err)
	}
	return h.stored.Load()
}
