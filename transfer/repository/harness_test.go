package repository

import (
	"context"
	"hash/crc32"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/internal/digest"
	"loggia/testing/harness/seeded"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
)

// watched is a store that records the order of puts and can inject failures. It asserts that a key's content never
// changes (D4), even after a failed Put or a Delete. Tests that corrupt objects write to the embedded Store.
type watched struct {
	blobstore.Store
	t    testing.TB
	mu   sync.Mutex
	puts []string
	held map[string]uint32      // checksum of the first content of each key
	fail func(key string) error // injects Put failures
}

func (s *watched) Put(ctx context.Context, key string, data []byte) error {
	sum := crc32.ChecksumIEEE(data)
	s.mu.Lock()
	if first, again := s.held[key]; !again {
		s.held[key] = sum
	} else if first != sum {
		s.t.Errorf("%s changes its checksum from %x to %x", key, first, sum)
	}
	fail := s.fail
	s.mu.Unlock()
	if fail != nil {
		if err := fail(key); err != nil {
			return err
		}
	}
	if err := s.Store.Put(ctx, key, data); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.puts = append(s.puts, key)
	return nil
}

type rig struct {
	store *watched
	repo  *Repository
	pool  *buffer.Pool
	enc   *codec.Encoder
	r     *rand.Rand
}

func newRig(t testing.TB) *rig {
	t.Helper()
	dec, err := codec.NewDecoder(2)
	if err != nil {
		t.Fatal(err)
	}
	enc, err := codec.NewEncoder(2, frame.DefaultTarget)
	if err != nil {
		t.Fatal(err)
	}
	keys, err := NewKeys(strings.Repeat("ab", 32), 1)
	if err != nil {
		t.Fatal(err)
	}
	g := &rig{store: &watched{Store: memory.New(time.Now, 0), t: t, held: map[string]uint32{}}, pool: buffer.New(0), enc: enc, r: seeded.Rand(t)}
	g.repo, err = New(Options{Store: g.store, Keys: keys, Cache: t.TempDir(), Pool: g.pool, Decoder: dec})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if n := g.pool.Lent(); n != 0 {
			t.Errorf("%d bytes of the pool were not released", n)
		}
		enc.Close()
		dec.Close()
	})
	return g
}

func (g *rig) writer(t testing.TB, epoch uint64, v *View) *Writer {
	t.Helper()
	w, err := g.repo.NewWriter(t.Context(), WriterOptions{Epoch: epoch, View: v, Pool: g.pool, Encoder: g.enc})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	return w
}

// testFrame is a frame and its decoded content.
type testFrame struct {
	stored []byte
	id     digest.Digest
	plain  []byte
	refs   []chunk.Ref
}

// frames makes n frames of some random chunks each.
func (g *rig) frames(t testing.TB, n, chunks, most int) []testFrame {
	t.Helper()
	var out []testFrame
	src := rand.NewChaCha8([32]byte{byte(g.r.Uint32()), byte(g.r.Uint32()), byte(g.r.Uint32())})
	for range n {
		var m testFrame
		for range 1 + g.r.IntN(chunks) {
			b := make([]byte, 16+g.r.IntN(most))
			src.Read(b)
			m.plain = append(m.plain, b...)
			m.refs = append(m.refs, chunk.Ref{ID: digest.Of(b), Length: uint32(len(b))})
		}
		stored, _, err := frame.Encode(nil, m.plain, g.enc)
		if err != nil {
			t.Fatal(err)
		}
		m.stored, m.id = stored, frame.ID(stored)
		out = append(out, m)
	}
	return out
}

// twoPacks makes about 12 MB of frames. They have few chunks, because reading a chunk hashes its whole frame.
func (g *rig) twoPacks(t testing.TB) []testFrame {
	t.Helper()
	return g.frames(t, 150, 3, 80_000)
}

func (m testFrame) add(t testing.TB, w *Writer, kind pack.Kind) {
	t.Helper()
	if err := w.Add(t.Context(), kind, 0, m.stored, m.id, uint32(len(m.plain)), m.refs); err != nil {
		t.Fatal(err)
	}
}

func open(t testing.TB, r *Repository, refs []SegmentRef) *View {
	t.Helper()
	v, err := r.Open(t.Context(), refs)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { v.Close() })
	return v
}

// chunkReader is a View or a Writer.
type chunkReader interface {
	Has(chunk.ID) (bool, error)
	Node(context.Context, chunk.ID) ([]byte, error)
}

// assertContains checks that r returns the right bytes for every chunk of the frames.
func assertContains(t testing.TB, r chunkReader, frames []testFrame) {
	t.Helper()
	for _, m := range frames {
		off := 0
		for _, ref := range m.refs {
			if ok, err := r.Has(ref.ID); !ok || err != nil {
				t.Fatalf("Has(%s) = %v, %v", ref.ID.Short(), ok, err)
			}
			b, err := r.Node(t.Context(), ref.ID)
			if err != nil || string(b) != string(m.plain[off:off+int(ref.Length)]) {
				t.Fatalf("Node(%s): %d bytes, %v", ref.ID.Short(), len(b), err)
			}
			off += int(ref.Length)
		}
	}
}
