package run

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"loggia/internal/digest"
	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
)

func idOf(n int) chunk.ID { return digest.Of(le.AppendUint64(nil, uint64(n))) }

// sample is the content of a run: for each segment, the numbers of its chunks.
type sample [][]int

const universe = 3000

func randomSample(r *rand.Rand, segments, chunks int) sample {
	s := make(sample, segments)
	for i := range s {
		s[i] = []int{0} // with many segments, this chunk's entries fill several blocks
		for range chunks {
			s[i] = append(s[i], r.IntN(universe))
		}
	}
	return s
}

func (s sample) encode(t testing.TB, firstSegment int) []byte {
	var segments []Segment
	var entries []Entry
	for i, chunks := range s {
		segments = append(segments, Segment{ID: idOf(firstSegment + i), Chunks: uint32(len(chunks))})
		for _, n := range chunks {
			entries = append(entries, EntryOf(idOf(n), i))
		}
	}
	var b bytes.Buffer
	if err := Write(&b, segments, entries); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func open(b []byte) (*Run, error) { return Open(bytes.NewReader(b), int64(len(b))) }

// check fails the test for a wrong result, and returns the first error.
func (s sample) check(t *testing.T, b []byte) error {
	t.Helper()
	r, err := open(b)
	if err != nil {
		return err
	}
	want := make([][]int, universe+10)
	for i, chunks := range s {
		for _, n := range chunks {
			want[n] = append(want[n], i)
		}
	}
	for n := range want {
		got, err := r.Lookup(idOf(n), nil)
		if err != nil {
			return err
		}
		if !slices.Equal(got, slices.Compact(want[n])) {
			t.Fatalf("chunk %d is in the segments %v, want %v", n, got, want[n])
		}
	}
	return nil
}

func TestLookupAndMerge(t *testing.T) {
	r := seeded.Rand(t)
	var inputs []*Run
	var kept sample
	dropped := map[digest.Digest]bool{}
	for i, s := range []sample{{}, randomSample(r, 1, 0), randomSample(r, blockEntries, 0), randomSample(r, 1200, 1), randomSample(r, 20, 2000)} {
		b := s.encode(t, i*10_000)
		if err := s.check(t, b); err != nil {
			t.Fatal(err)
		}
		input, _ := open(b)
		inputs = append(inputs, input)
		for n, segment := range input.Segments() {
			if r.IntN(3) == 0 {
				dropped[segment.ID] = true
			} else {
				kept = append(kept, s[n])
			}
		}
	}
	var merged bytes.Buffer
	if err := Merge(&merged, inputs, func(_ int, s Segment) bool { return !dropped[s.ID] }); err != nil {
		t.Fatal(err)
	}
	if err := kept.check(t, merged.Bytes()); err != nil {
		t.Fatal(err)
	}
}

func TestDamageIsDetected(t *testing.T) {
	r := seeded.Rand(t)
	s := randomSample(r, 3, 700)
	good, twin := s.encode(t, 0), s.encode(t, 0)
	for name, damage := range map[string]func(b []byte) []byte{
		"flipped bit":          func(b []byte) []byte { b[r.IntN(len(b))] ^= 1 << r.IntN(8); return b },
		"flipped trailer":      func(b []byte) []byte { b[len(b)-1-r.IntN(len(b)%blockSize)] ^= 1; return b },
		"truncated":            func(b []byte) []byte { return b[:r.IntN(len(b))] },
		"unwritten block":      func(b []byte) []byte { clear(b[blockSize:][:blockSize]); return b },
		"misplaced block":      func(b []byte) []byte { copy(b[blockSize:], b[:blockSize]); return b },
		"block of another run": func(b []byte) []byte { copy(b, twin[:blockSize]); return b },
	} {
		for range 5 {
			b := damage(slices.Clone(good))
			if err := s.check(t, b); !errors.Is(err, ErrDamaged) {
				t.Errorf("%s: lookups give %v", name, err)
			}
			input, err := open(b)
			if err == nil {
				err = Merge(io.Discard, []*Run{input}, func(int, Segment) bool { return true })
			}
			if !errors.Is(err, ErrDamaged) {
				t.Errorf("%s: a merge gives %v", name, err)
			}
		}
	}
}

func FuzzRun(f *testing.F) {
	f.Add(sample{}.encode(f, 0))
	f.Add(sample{{1, 2, 3}, {3, 4}}.encode(f, 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		b = withChecksums(b)
		r, err := open(b)
		if err == nil {
			var numbers []int
			numbers, err = r.Lookup(idOf(3), nil)
			if slices.ContainsFunc(numbers, func(n int) bool { return n >= len(r.Segments()) }) {
				t.Fatalf("segments %v of %d", numbers, len(r.Segments()))
			}
			err = errors.Join(err, Merge(io.Discard, []*Run{r}, func(int, Segment) bool { return true }))
		}
		if err != nil && !errors.Is(err, ErrDamaged) {
			t.Fatal(err)
		}
	})
}

// withChecksums corrects the checksums of a run with one block, so that the fuzzer gets past them.
func withChecksums(b []byte) []byte {
	if len(b) < blockSize+footerSize {
		return b
	}
	b = slices.Clone(b)
	le.PutUint64(b[blockEntries*entrySize:], blockChecksum(b, le.Uint32(b[len(b)-footerSize+8:]), 0))
	le.PutUint32(b[len(b)-4:], crc32.Checksum(b[blockSize:len(b)-4], castagnoli))
	return b
}

type countedReads struct {
	io.ReaderAt
	n int
}

func (r *countedReads) ReadAt(b []byte, off int64) (int, error) {
	r.n++
	return r.ReaderAt.ReadAt(b, off)
}

func TestSmallRunIsRarelyReadForNewChunks(t *testing.T) {
	const misses = 2000
	b := randomSample(seeded.Rand(t), 1, universe).encode(t, 0)
	reads := &countedReads{ReaderAt: bytes.NewReader(b)}
	r, err := Open(reads, int64(len(b)))
	if err != nil {
		t.Fatal(err)
	}
	for n := range misses {
		if got, err := r.Lookup(idOf(universe+n), nil); len(got) > 0 || err != nil {
			t.Fatalf("a new chunk is in the segments %v: %v", got, err)
		}
	}
	if reads.n > misses/20 {
		t.Errorf("%d reads for %d new chunks", reads.n, misses)
	}
}
