package outgoing

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b)
	return b
}

// Reading a file out of order must not fetch it many times over.
func TestBlocksOutOfOrder(t *testing.T) {
	want := noise(20*blockSize + 77)
	var fetched atomic.Int64
	f := NewBlocks(t.Context(), int64(len(want)), Scratch{Dir: t.TempDir()}, nil, func(b []byte, off int64) error {
		fetched.Add(int64(len(b)))
		copy(b, want[off:])
		return nil
	})
	got := make([]byte, 512)
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		at := r.IntN(len(want) - len(got))
		if n, err := f.ReadAt(got, int64(at)); err != nil || !bytes.Equal(got[:n], want[at:at+n]) || n != len(got) {
			t.Fatalf("at %d: %d bytes, %v", at, n, err)
		}
	}
	if times := float64(fetched.Load()) / float64(len(want)); times > scattered+2 {
		t.Errorf("fetched %.1f times its size", times)
	}
	if n, err := f.ReadAt(got, int64(len(want)-7)); n != 7 || err != io.EOF {
		t.Errorf("at the end %d bytes, %v", n, err)
	}
	if err := f.Close(); err != nil {
		t.Error(err)
	}
}

// A broken connection must repeat only one range, and permanent errors must not be retried.
func TestBlocksAreRetried(t *testing.T) {
	for _, x := range []struct {
		err   error
		fails int
		want  int
	}{{io.ErrUnexpectedEOF, 2, 3}, {io.ErrUnexpectedEOF, 99, maxTries}, {ErrChanged, 99, 1}, {Final{io.ErrNoProgress}, 99, 1}} {
		synctest.Test(t, func(t *testing.T) {
			tries := 0
			f := NewBlocks(t.Context(), 9, Scratch{Dir: t.TempDir()}, nil, func([]byte, int64) error {
				if tries++; tries <= x.fails {
					return x.err
				}
				return nil
			})
			_, err := f.ReadAt(make([]byte, 9), 0)
			if tries != x.want || (err == nil) != (x.fails < maxTries) || err != nil && !errors.Is(err, x.err) {
				t.Errorf("%v, %d times: %d tries, %v", x.err, x.fails, tries, err)
			}
		})
	}
}

// The bytes that were verified in a first pass must be the only ones that later reads return.
func TestBlocksDetectChangedData(t *testing.T) {
	for name, passes := range map[string]int{"read in place": 1, "copied to disk": scattered + 1} {
		var fill byte
		const size = (maxBlocks + 1) * blockSize
		f := NewBlocks(t.Context(), size, Scratch{Dir: t.TempDir()}, nil, func(b []byte, _ int64) error {
			b[0] = fill
			return nil
		})
		for n := range int64(passes * (maxBlocks + 1)) {
			if _, err := f.ReadAt(make([]byte, 1), n*blockSize%size); err != nil {
				t.Fatal(err)
			}
		}
		fill = 1
		if n, err := f.ReadAt(make([]byte, 1), 0); n != 0 || !errors.Is(err, ErrChanged) || f.outOfOrder() != (passes > 1) {
			t.Errorf("%s: %d bytes, %v", name, n, err)
		}
		f.Close()
	}
}
