//go:build full

package intake

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/digest"
	"loggia/testing/harness/seeded"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/publish"
	"loggia/transfer/wire"
)

func noise(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(r.Uint32()), byte(r.Uint32()), byte(r.Uint32())}).Read(b)
	return b
}

// TestMixedDisks mixes compressible and incompressible frames of all lengths, so that they share the batch buffer in
// every order.
func TestMixedDisks(t *testing.T) {
	r := seeded.Rand(t)
	for range 8 {
		var d disk
		for len(d) < 12<<20 {
			n := 1 + r.IntN(1<<20)
			if r.IntN(2) == 0 {
				d = append(d, noise(r, n)...)
			} else {
				d = append(d, bytes.Repeat(noise(r, 1+r.IntN(5000)), 1+n/5000)...)
			}
		}
		g := newRegion(t)
		s := g.open(d, nil)
		o := clientOptions()
		o.Frame, o.Batch = 128<<10+r.IntN(frame.MaxPlain-128<<10), MaxBatch
		o.Pool = buffer.New(128 << 20)
		sent, err := publish.Run(context.Background(), &remote{s: s}, d, o)
		if err != nil {
			t.Fatal(err)
		}
		g.check(g.commit(s, sent.Root), d)
	}
}

// countingDecoder counts how often it decompresses each payload.
type countingDecoder struct {
	frame.Decompressor
	mu   sync.Mutex
	seen map[digest.Digest]int
}

func (u *countingDecoder) Decompress(dst, src []byte) ([]byte, error) {
	u.mu.Lock()
	u.seen[digest.Of(src)]++
	u.mu.Unlock()
	return u.Decompressor.Decompress(dst, src)
}

// A frame is decompressed only once, even if its batch is sent twice. The commit reads nothing back.
func TestFramesAreDecompressedOnce(t *testing.T) {
	r, g := seeded.Rand(t), newRegion(t)
	d := disk(noise(r, 12<<20))
	for i := range d {
		if i%8 > 0 {
			d[i] = 'x' // so that every frame is compressed
		}
	}
	client := &keepAll{}
	sent, err := publish.Run(t.Context(), client, d, clientOptions())
	if err != nil {
		t.Fatal(err)
	}
	dec := &countingDecoder{Decompressor: g.dec, seen: map[digest.Digest]int{}}
	g.repo.Decoder = dec
	c := g.config(d, nil)
	c.Decoder = dec
	s, err := Open(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for _, b := range slices.Concat(client.batches, client.batches) {
		if err := s.Batch(t.Context(), 0, bytes.NewReader(b)); err != nil {
			t.Fatal(err)
		}
	}
	g.commit(s, sent.Root)
	if int64(len(dec.seen)) != sent.SentFrames {
		t.Errorf("%d of %d frames were decompressed", len(dec.seen), sent.SentFrames)
	}
	for id, n := range dec.seen {
		if n != 1 {
			t.Errorf("payload %s was decompressed %d times", id.Short(), n)
		}
	}
}

// Frames that precede a rejected frame or a broken connection are kept.
func TestFramesBeforeAnErrorAreKept(t *testing.T) {
	r := seeded.Rand(t)
	first, second, third := noise(r, 100_000), noise(r, 100_000), noise(r, 100_000)
	for name, c := range map[string]struct {
		fill  func(*batch)
		cut   int
		want  error
		known int
	}{
		"refused":  {func(b *batch) { b.frame(packed(t, third), ref(second)) }, 0, ErrFrame, 2},
		"no frame": {func(b *batch) { b.frame([]byte("nothing"), ref(third)) }, 0, ErrFrame, 2},
		"cut off":  {func(b *batch) { b.frame(packed(t, third), ref(third)) }, 50_000, wire.ErrTruncated, 2},
		"a node":   {func(b *batch) { b.must(b.w.Node(third)) }, 0, ErrBatch, 2},
		"whole":    {func(b *batch) { b.frame(packed(t, third), ref(third)) }, 0, nil, 3},
	} {
		s := newRegion(t).open(make(disk, 4<<20), nil)
		b := newBatch(t)
		b.frame(packed(t, first), ref(first))
		b.frame(packed(t, second), ref(second))
		c.fill(b)
		whole := b.bytes()
		if err := s.Batch(context.Background(), 0, bytes.NewReader(whole[:len(whole)-c.cut])); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		if n := known(t, s); n != c.known {
			t.Errorf("%s: %d chunks are known, want %d", name, n, c.known)
		}
	}
}

// A batch that waits for a large buffer can be canceled.
func TestWaitForLargeBufferIsCancelable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRegion(t).config(make(disk, 16<<20), nil)
		c.Scratch = buffer.New(largeBuffer + smallBuffer)
		s, err := Open(context.Background(), c)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		others, err := c.Scratch.Get(context.Background(), 2*smallBuffer)
		if err != nil {
			t.Fatal(err)
		}
		long := noise(rand.New(rand.NewPCG(1, 2)), 2<<20)
		var refs []chunk.Ref
		for p := long; len(p) > 0; p = p[64<<10:] {
			refs = append(refs, ref(p[:64<<10]))
		}
		b := newBatch(t)
		b.frame(packed(t, long), refs...)
		whole := b.bytes()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if err := s.Batch(ctx, 0, bytes.NewReader(whole)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want %v", err, context.DeadlineExceeded)
		}
		others.Release()
		if err := s.Batch(context.Background(), 0, bytes.NewReader(whole)); err != nil {
			t.Error(err)
		}
		if n := c.Scratch.Lent(); n != 0 {
			t.Errorf("%d bytes were not released", n)
		}
	})
}
