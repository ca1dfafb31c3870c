package xz

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"io"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"loggia/testing/harness/scale"
	"loggia/testing/harness/seeded"
	"loggia/transfer/codec"
)

// sample returns a file that xz has written. sized.xz (-T2) and unsized.xz (-T1, no check) have 5 blocks of up to 300 bytes.
// long.xz has 3 blocks, of which 2 are longer than their window.
func sample(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile("testdata/" + name + ".xz")
	if err != nil {
		t.Fatal(err)
	}
	return b
}

var testPieces = sync.Pool{New: func() any { return new([pieceSize]byte) }}

// limitedMemory lends buffers that are not cleared.
type limitedMemory struct {
	limit int64
	lent  atomic.Int64
}

func (m *limitedMemory) Borrow(n int) ([]byte, func()) {
	if m.lent.Load()+int64(n) > m.limit {
		return nil, nil
	}
	m.lent.Add(int64(n))
	if n > pieceSize {
		return make([]byte, n), func() { m.lent.Add(-int64(n)) }
	}
	b := testPieces.Get().(*[pieceSize]byte)
	return b[:n:n], func() {
		testPieces.Put(b)
		m.lent.Add(-int64(n))
	}
}

// compareReaders fails unless Blocks gives the bytes and the error of Read, and returns all memory.
func compareReaders(file []byte, dict, workers int, limit int64) error {
	const maxOutput = 16 << 20
	want, wantErr := io.ReadAll(io.LimitReader(NewReader(bytes.NewReader(file), dict), maxOutput))
	if len(want) == maxOutput {
		return nil
	}
	memory := &limitedMemory{limit: limit}
	var matching, total atomic.Int64
	err := NewReader(bytes.NewReader(file), dict).Blocks(workers, memory, func(at int64, plain io.Reader) error {
		got, err := io.ReadAll(io.LimitReader(plain, maxOutput))
		total.Add(int64(len(got)))
		if at <= int64(len(want)) && bytes.HasPrefix(want[at:], got) {
			matching.Add(int64(len(got)))
		}
		return err
	})
	switch {
	case fmt.Sprint(err) != fmt.Sprint(wantErr):
		return fmt.Errorf("got the error %q, want %q", fmt.Sprint(err), fmt.Sprint(wantErr))
	case err == nil && (matching.Load() != int64(len(want)) || total.Load() != int64(len(want))):
		return fmt.Errorf("%d of %d bytes match, want %d", matching.Load(), total.Load(), len(want))
	case memory.lent.Load() != 0:
		return fmt.Errorf("%d bytes were not released", memory.lent.Load())
	}
	return nil
}

// storedBlocks returns a file of uncompressed chunks, whose index overstates each block's output by lie bytes.
func storedBlocks(lie int, blocks ...[]byte) []byte {
	le := binary.LittleEndian
	pad := func(b []byte) []byte { return append(b, make([]byte, -len(b)&3)...) }
	sealed := func(b ...byte) []byte { return le.AppendUint32(b, crc32.ChecksumIEEE(b)) }
	file := append([]byte(Magic), sealed(0, checkCRC32)...)
	index := []byte{0, byte(len(blocks))}
	for _, plain := range blocks {
		b := sealed(2, 0, lzma2Filter, 1, 0, 0, 0, 0)
		for chunk := range slices.Chunk(plain, maxPacked) {
			b = append(binary.BigEndian.AppendUint16(append(b, 1), uint16(len(chunk)-1)), chunk...)
		}
		b = append(b, 0)
		index = binary.AppendUvarint(binary.AppendUvarint(index, uint64(len(b)+4)), uint64(len(plain)+lie))
		file = le.AppendUint32(append(file, pad(b)...), crc32.ChecksumIEEE(plain))
	}
	index = sealed(pad(index)...)
	footer := append(le.AppendUint32(nil, uint32(len(index)/4-1)), 0, checkCRC32)
	return slices.Concat(file, index, le.AppendUint32(nil, crc32.ChecksumIEEE(footer)), footer, []byte("YZ"))
}

func ignoreOutput(int64, io.Reader) error { return nil }

func TestBlocksWithAnyMemory(t *testing.T) {
	large := bytes.Repeat([]byte("0123456"), pieceSize/3)
	file := slices.Concat(sample(t, "unsized"), make([]byte, 8), sample(t, "long"), storedBlocks(0, large, nil, large[3:]))
	if _, err := io.Copy(io.Discard, NewReader(bytes.NewReader(file), 1<<20)); err != nil {
		t.Fatal(err)
	}
	for _, limit := range []int64{0, pieceSize, 3 * pieceSize, 6 << 20, 1 << 30} {
		if err := compareReaders(file, 1<<20, 4, limit); err != nil {
			t.Errorf("in %d bytes: %v", limit, err)
		}
	}
}

func TestBlocksReportDamageAsReadDoes(t *testing.T) {
	rnd := seeded.Rand(t)
	for _, name := range []string{"sized", "unsized"} {
		file := sample(t, name)
		for at := 0; at < len(file); at += 1 + rnd.IntN(scale.Of(8, 1)) {
			changed := bytes.Clone(file)
			changed[at] ^= 1 << rnd.IntN(8)
			if err := errors.Join(compareReaders(changed, 1<<20, 2, 1<<30), compareReaders(file[:at], 1<<20, 2, 1<<30)); err != nil {
				t.Fatalf("%s, byte %d: %v", name, at, err)
			}
		}
	}
}

func TestBlocksFail(t *testing.T) {
	broken := errors.New("broken")
	file := storedBlocks(0, []byte("one"), []byte("two"))
	for name, c := range map[string]struct {
		in   io.Reader
		use  func(int64, io.Reader) error
		want error
	}{
		"false index":           {bytes.NewReader(storedBlocks(1, []byte("one"), []byte("two"))), ignoreOutput, codec.ErrCorrupt},
		"damage in unread data": {bytes.NewReader(bytes.Replace(file, []byte("two"), []byte("tw0"), 1)), ignoreOutput, codec.ErrCorrupt},
		"source":                {io.MultiReader(bytes.NewReader(file[:52]), iotest.ErrReader(broken)), ignoreOutput, broken},
		"destination":           {bytes.NewReader(file), func(int64, io.Reader) error { return broken }, broken},
	} {
		memory := &limitedMemory{limit: 1 << 30}
		if err := NewReader(c.in, 1<<20).Blocks(4, memory, c.use); !errors.Is(err, c.want) || memory.lent.Load() != 0 {
			t.Errorf("%s: %v, and %d bytes are still lent", name, err, memory.lent.Load())
		}
	}
}

func TestBlocksFollowWorkersAndMemory(t *testing.T) {
	for _, c := range []struct {
		name        string
		workers     int
		limit, want int64
	}{{"sized", 16, 1 << 30, 4}, {"unsized", 16, 1 << 30, 4}, {"sized", 3, 1 << 30, 3}, {"unsized", 16, pieceSize + 300, 2}, {"sized", 16, 0, 1}} {
		synctest.Test(t, func(t *testing.T) {
			var running atomic.Int64
			proceed := make(chan struct{})
			go func() {
				synctest.Wait()
				if running.Load() != c.want {
					t.Errorf("%+v: %d blocks at once", c, running.Load())
				}
				close(proceed)
			}()
			r := NewReader(bytes.NewReader(sample(t, c.name)), 1<<20)
			if err := r.Blocks(c.workers, &limitedMemory{limit: c.limit}, func(at int64, _ io.Reader) error {
				if at > 0 {
					running.Add(1)
					<-proceed
				}
				return nil
			}); err != nil {
				t.Error(err)
			}
		})
	}
}

// FuzzBlocks compares the parallel reader with the serial one.
func FuzzBlocks(f *testing.F) {
	f.Add(sample(f, "sized"), byte(3), byte(200))
	f.Add(sample(f, "unsized"), byte(4), byte(3))
	f.Add(append(storedBlocks(0, []byte("a"), nil, []byte("b")), storedBlocks(1, []byte("c"))...), byte(2), byte(9))
	f.Fuzz(func(t *testing.T, file []byte, workers, memory byte) {
		if err := compareReaders(file, 1<<20, int(workers%8), int64(memory)*pieceSize/2); err != nil {
			t.Fatal(err)
		}
	})
}

func FuzzSparseCRC64(f *testing.F) {
	f.Add([]byte("data"), uint16(20_000), uint16(5))
	f.Add([]byte{}, uint16(len(zeroPage)), uint16(0))
	f.Fuzz(func(t *testing.T, data []byte, zeros, split uint16) {
		b := slices.Concat(data, make([]byte, zeros), data)
		at := min(int(split), len(b))
		var sum sparseCRC64
		_, _ = sum.Write(b[:at])
		_, _ = sum.Write(b[at:])
		if want := crc64.Checksum(b, crc64Table); uint64(sum) != want {
			t.Fatalf("got %x, want %x", sum, want)
		}
	})
}
