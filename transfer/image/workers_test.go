package image

import (
	"bytes"
	"context"
	"errors"
	"math"
	"os"
	"testing"

	"loggia/diskformat"
	"loggia/internal/budget"
	"loggia/transfer/buffer"
	"loggia/transfer/codec"
)

// blocksSample returns a disk with 8 short runs of data, and what xz -0 -T2 --block-size=1000001 made of it.
func blocksSample(t testing.TB) (disk, file []byte) {
	disk = make([]byte, 8<<20)
	for i := range 8 {
		copy(disk[i<<20+70_000:], bytes.Repeat([]byte{byte(i + 1)}, 1000))
	}
	file, err := os.ReadFile("testdata/blocks.xz")
	if err != nil {
		t.Fatal(err)
	}
	return disk, file
}

func guestBytes(d diskformat.Disk, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer d.Close()
	b := make([]byte, d.Size())
	_, err = d.ReadAt(b, 0)
	return b, err
}

func TestXZOnManyCores(t *testing.T) {
	want, file := blocksSample(t)
	for name, o := range map[string]Options{
		"defaults":     {},
		"64 cores":     {Budget: budget.New(budget.Limits{Memory: 1 << 30, Cores: 64})},
		"small budget": {Budget: budget.New(budget.Limits{Memory: 1 << 20, Cores: 64})},
		"spare":        {Workers: 16, Spare: buffer.NewSpare(8 << 20)},
		"no spare":     {Workers: 16, Spare: buffer.NewSpare(0)},
	} {
		o.Room = 8 * holeBlock // the holes must survive blocks at odd offsets
		if got, err := guestBytes(New(t.Context(), bytes.NewReader(file), o)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
}

func TestXZWorkersKeepTheLimits(t *testing.T) {
	_, file := blocksSample(t)
	damaged := bytes.Clone(file)
	damaged[len(file)/2] ^= 1
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for _, c := range []struct {
		file []byte
		o    Options
		want error
	}{
		{file, Options{Room: 7 * holeBlock}, ErrNoRoom},
		{file, Options{MaxFile: 8<<20 - 1}, diskformat.ErrTooLarge},
		{file[:len(file)/2], Options{}, diskformat.ErrTruncated},
		{damaged, Options{}, diskformat.ErrInconsistent},
		{file, Options{Progress: func(int64, int64) { cancel() }}, context.Canceled},
	} {
		c.o.Workers = 8
		if _, err := New(ctx, bytes.NewReader(c.file), c.o); !errors.Is(err, c.want) {
			t.Errorf("got %v, want %v", err, c.want)
		}
	}
}

func TestSpareMemoryLeavesSomeForOthers(t *testing.T) {
	m := spareMemory{pool: buffer.NewSpare(4 << 20).NewPool(1), leave: 2 << 20}
	first, release := m.Borrow(2 << 20)
	if second, _ := m.Borrow(1); first == nil || second != nil {
		t.Fatalf("got %d and %d bytes", len(first), len(second))
	}
	release()
	if again, _ := m.Borrow(2 << 20); again == nil {
		t.Error("released memory was not lent again")
	}
}

func TestUnpackingKeepsSpaceFree(t *testing.T) {
	data := bytes.Repeat([]byte{1}, spaceCheckBytes)
	for keepFree, want := range map[int64]error{1: nil, math.MaxInt64: ErrNoRoom} {
		_, err := guestBytes(single(LoadStream(t.Context(), bytes.NewReader(data), Options{AsIs: true, KeepFree: keepFree})))
		if !errors.Is(err, want) {
			t.Errorf("keeping %d bytes free: got %v, want %v", keepFree, err, want)
		}
	}
}

// FuzzVMDKDeflate writes a VMDK with the fast deflate, changes one byte of its grain, and reads it with both implementations.
func FuzzVMDKDeflate(f *testing.F) {
	for at := range uint16(40) {
		f.Add([]byte("some text, and some more"), at*5, byte(at%4))
	}
	f.Fuzz(func(t *testing.T, data []byte, at uint16, change byte) {
		want := make([]byte, 4096)
		copy(want, data)
		disk, _ := diskformat.Blob(bytes.NewReader(want))
		var file bytes.Buffer
		if err := diskformat.PackVMDK(t.Context(), &file, disk, codec.Deflate{}, 1); err != nil {
			t.Fatal(err)
		}
		file.Bytes()[64<<10+int(at%512)] ^= change
		read := func(deflate diskformat.Deflate) ([]byte, error) {
			return guestBytes(diskformat.New(bytes.NewReader(file.Bytes()), diskformat.Options{Deflate: deflate}))
		}
		standard, standardErr := read(nil)
		fast, err := read(codec.Deflate{})
		if (err == nil) != (standardErr == nil) || err == nil && !bytes.Equal(fast, standard) {
			t.Fatalf("the implementations differ: %v and %v", err, standardErr)
		}
		if change == 0 && (err != nil || !bytes.Equal(fast, want)) {
			t.Fatalf("the disk has changed: %v", err)
		}
	})
}
