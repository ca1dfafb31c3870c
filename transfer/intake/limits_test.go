package intake

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"loggia/internal/digest"
	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/publish"
)

// Frames of the maximum size are accepted, compressed or not, and so are small frames that follow them.
func TestLongestFrames(t *testing.T) {
	s := newRegion(t).open(make(disk, 16<<20), nil)
	noise := make([]byte, frame.MaxPlain)
	rand.NewChaCha8([32]byte{9}).Read(noise)
	var even []byte
	for i := range frame.MaxPlain >> 16 {
		even = append(even, bytes.Repeat([]byte{byte(i + 1)}, 64<<10)...)
	}
	for _, plain := range [][]byte{even, noise} {
		var refs []chunk.Ref
		for p := plain; len(p) > 0; p = p[64<<10:] {
			refs = append(refs, ref(p[:64<<10]))
		}
		small := append([]byte("small"), plain[:9]...)
		send(t, s, func(b *batch) {
			b.frame(packed(t, plain), refs...)
			b.frame(packed(t, small), ref(small))
		})
	}
	if n, want := known(t, s), 2*(frame.MaxPlain>>16)+2; n != want {
		t.Errorf("%d chunks are known, want %d", n, want)
	}
}

// A client cannot store far more chunks than fit in the declared disk.
func TestTooManyChunks(t *testing.T) {
	s := newRegion(t).open(make(disk, 512), nil)
	piece := make([]byte, 100_000)
	source := rand.NewChaCha8([32]byte{3})
	for sent := 0; ; sent += len(piece) {
		source.Read(piece)
		err := try(t, s, func(b *batch) { b.frame(packed(t, piece), ref(piece)) })
		if errors.Is(err, ErrTooMuch) {
			return
		}
		if err != nil || sent > 2*MaxBatch {
			t.Fatalf("after %d bytes: %v", sent, err)
		}
	}
}

// Sending one frame repeatedly with different chunk boundaries would create a pack each time, so it is limited.
func TestRechunkedFramesAreLimited(t *testing.T) {
	s := newRegion(t).open(make(disk, 512), nil)
	piece := make([]byte, 250)
	source := rand.NewChaCha8([32]byte{4})
	source.Read(piece)
	stored := packed(t, piece)
	err := try(t, s, func(b *batch) {
		for at := 1; at < len(piece); at++ {
			b.frame(stored, ref(piece[:at]), ref(piece[at:]))
		}
	})
	if packs := s.repo.w.Stats().Packs; !errors.Is(err, ErrTooMuch) || packs > 2*MaxBatch/clashCost {
		t.Errorf("%d packs, %v", packs, err)
	}
}

func TestTooManyPendingLeaves(t *testing.T) {
	g := newRegion(t)
	c := g.config(nil, nil)
	c.Length = (maxPending + 2) << 20
	s, err := Open(context.Background(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	var leaf manifest.Leaf
	for range 8 {
		leaf.AddChunk(chunk.Ref{ID: digest.Of([]byte("never sent")), Length: 128 << 10})
	}
	node, err := leaf.Encode(c.Params, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	for span := range int64(maxPending) {
		send(t, s, func(b *batch) { b.leaf(span, node) })
	}
	if err := try(t, s, func(b *batch) { b.leaf(maxPending, node) }); !errors.Is(err, ErrPending) {
		t.Errorf("got %v, want %v", err, ErrPending)
	}
	// Repeating a span does not count against the limit.
	send(t, s, func(b *batch) { b.leaf(0, node) })
}

func TestOpenRefuses(t *testing.T) {
	g := newRegion(t)
	for name, c := range map[string]struct {
		change func(*Config)
		want   error
	}{
		"empty disk":         {func(c *Config) { c.Length = 0 }, nil},
		"no epoch":           {func(c *Config) { c.Epoch = 0 }, nil},
		"one pool for both":  {func(c *Config) { c.Scratch = c.Pool }, nil},
		"unknown parameters": {func(c *Config) { c.Params.Algorithm = 99 }, nil},
	} {
		cfg := g.config(make(disk, 512), nil)
		c.change(&cfg)
		s, err := Open(context.Background(), cfg)
		if err == nil {
			s.Close()
		}
		if err == nil || c.want != nil && !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// A base is only an optimization, so a missing or corrupt base does not fail the upload.
func TestUnreadableBaseIsIgnored(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	d := denseStart(r, 4<<20)
	old, _ := g.publish(d)
	for name, change := range map[string]func(*Config){
		"it is not there":     func(c *Config) { c.Bases = []chunk.ID{digest.Of(nil)} },
		"its tree is damaged": func(c *Config) { c.View = c.View.Without(func(p index.Pack) bool { return p.Kind == pack.Nodes }) },
	} {
		t.Run(name, func(t *testing.T) {
			c := g.config(d, nil, old.Root)
			change(&c)
			s, err := Open(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			sent, err := publish.Run(t.Context(), &remote{s: s}, d, clientOptions())
			if err != nil {
				t.Fatal(err)
			}
			g.check(g.commit(s, sent.Root), d)
		})
	}
}
