package diskformat

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

// zstdDecoder is the Decompressor of the tests.
type zstdDecoder struct{ dec *zstd.Decoder }

func (z zstdDecoder) Decompress(dst, src []byte) ([]byte, error) { return z.dec.DecodeAll(src, dst) }

func newZstd(t testing.TB) Decompressor {
	t.Helper()
	dec, err := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxMemory(8<<20), zstd.WithDecoderConcurrency(2))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(dec.Close)
	return zstdDecoder{dec}
}

// qemuImg runs qemu-img, the reference implementation.
func qemuImg(t testing.TB, args ...string) []byte {
	t.Helper()
	path, err := exec.LookPath("qemu-img")
	if err != nil {
		t.Fatalf("qemu-img is not installed: apt-get install qemu-utils: %v", err)
	}
	out, err := exec.Command(path, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("qemu-img %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// writeRaw writes a sparse disk: runs of random bytes and of text, runs of written zeros, and holes,
// among them single sectors.
func writeRaw(t testing.TB, rnd *rand.Rand, path string, size int64) []byte {
	t.Helper()
	disk := make([]byte, size)
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	for off := int64(0); off < size; {
		n := min(SectorSize<<rnd.IntN(11), size-off)
		b := disk[off : off+n]
		switch rnd.IntN(4) {
		case 0:
			fillRandom(rnd, b)
		case 1:
			fillText(rnd, b)
		case 2: // zeros that are written
		case 3:
			off += n
			continue
		}
		if _, err := f.WriteAt(b, off); err != nil {
			t.Fatal(err)
		}
		off += n
	}
	return disk
}

func fillRandom(rnd *rand.Rand, b []byte) {
	for i := range b {
		b[i] = byte(rnd.Uint32())
	}
}

func fillText(rnd *rand.Rand, b []byte) {
	for i := 0; i < len(b); {
		i += copy(b[i:], fmt.Sprintf("line %d of a file\n", rnd.IntN(1000)))
	}
}

// compareDisk compares a disk with want by reading it sequentially, in random pieces, and with NextData.
func compareDisk(t testing.TB, rnd *rand.Rand, d Disk, want []byte) {
	t.Helper()
	if d.Size() < int64(len(want)) {
		t.Fatalf("size %d, want at least %d", d.Size(), len(want))
	}
	want = append(want[:len(want):len(want)], make([]byte, d.Size()-int64(len(want)))...)
	got := make([]byte, d.Size()+1)
	if n, err := d.ReadAt(got, 0); int64(n) != d.Size() || err != io.EOF {
		t.Fatalf("ReadAt of all: %d, %v; want %d, EOF", n, err, d.Size())
	}
	sameBytes(t, 0, got[:d.Size()], want)
	for range 200 {
		off := rnd.Int64N(d.Size())
		p := got[:min(1+rnd.Int64N(200_000), d.Size()-off)]
		if n, err := d.ReadAt(p, off); n != len(p) || err != nil {
			t.Fatalf("ReadAt(%d bytes, %d): %d, %v", len(p), off, n, err)
		}
		sameBytes(t, off, p, want[off:])
	}
	readByRuns(t, d, got[:d.Size()])
	sameBytes(t, 0, got[:d.Size()], want)
}

// readByRuns reads a disk as a publisher does, and checks what NextData promises.
func readByRuns(t testing.TB, d Disk, into []byte) (data int64) {
	t.Helper()
	clear(into)
	for off := int64(0); ; {
		start, end, err := d.NextData(off)
		if err != nil {
			t.Fatalf("NextData(%d): %v", off, err)
		}
		if start == d.Size() && end == d.Size() {
			return data
		}
		if start < off || end <= start || end > d.Size() {
			t.Fatalf("NextData(%d) = %d, %d of %d", off, start, end, d.Size())
		}
		if _, err := d.ReadAt(into[start:end], start); err != nil {
			t.Fatalf("ReadAt(%d bytes, %d): %v", end-start, start, err)
		}
		data += end - start
		off = end
	}
}

func sameBytes(t testing.TB, off int64, got, want []byte) {
	t.Helper()
	want = want[:len(got)]
	if bytes.Equal(got, want) {
		return
	}
	for i := range got {
		if got[i] != want[i] {
			t.Fatalf("byte %d: got %#02x, want %#02x", off+int64(i), got[i], want[i])
		}
	}
}

// written lists the qemu-img formats and options to test. Extra flags follow a space.
var written = []struct{ format, options string }{
	{"raw", ""},
	{"qcow2", "compat=0.10"},
	{"qcow2", "compat=0.10 -c"},
	{"qcow2", "compat=0.10,cluster_size=512"},
	{"qcow2", "compat=1.1"},
	{"qcow2", "compat=1.1,cluster_size=512"},
	{"qcow2", "compat=1.1,cluster_size=512 -c"},
	{"qcow2", "compat=1.1,cluster_size=4k"},
	{"qcow2", "compat=1.1,cluster_size=4k -c"},
	{"qcow2", "compat=1.1,cluster_size=2M"},
	{"qcow2", "compat=1.1,cluster_size=2M -c"},
	{"qcow2", "compat=1.1 -c"},
	{"qcow2", "compression_type=zstd"},
	{"qcow2", "compression_type=zstd -c"},
	{"qcow2", "compression_type=zstd,cluster_size=512 -c"},
	{"qcow2", "compression_type=zstd,cluster_size=2M -c"},
	{"qcow2", "preallocation=metadata"},
	{"qcow2", "preallocation=falloc"},
	{"qcow2", "preallocation=full"},
	{"qcow2", "preallocation=metadata,cluster_size=2M"},
	{"qcow2", "lazy_refcounts=on"},
	{"qcow2", "refcount_bits=1"},
	{"qcow2", "refcount_bits=2"},
	{"qcow2", "refcount_bits=4"},
	{"qcow2", "refcount_bits=8"},
	{"qcow2", "refcount_bits=32"},
	{"qcow2", "refcount_bits=64"},
	{"qcow2", "extended_l2=on"},
	{"qcow2", "extended_l2=on,cluster_size=16k"},
	{"qcow2", "extended_l2=on,cluster_size=128k"},
	{"qcow2", "extended_l2=on,cluster_size=2M"},
	{"qcow2", "extended_l2=on,cluster_size=128k,preallocation=metadata"},
	{"qcow2", "extended_l2=on,compression_type=zstd -c"},
	{"qcow2", "compat=1.1 -S 4k"},
	{"qcow2", "compat=1.1 -S 0"},
	{"vpc", "subformat=dynamic"},
	{"vpc", "subformat=dynamic,force_size=on"},
	{"vpc", "subformat=fixed"},
	{"vpc", "subformat=fixed,force_size=on"},
	{"vhdx", ""},
	{"vhdx", "subformat=dynamic,block_size=1M"},
	{"vhdx", "subformat=dynamic,block_size=256M"},
	{"vhdx", "subformat=dynamic,block_state_zero=on"},
	{"vhdx", "subformat=dynamic,block_state_zero=off"},
	{"vhdx", "subformat=fixed"},
	{"vhdx", "subformat=fixed,block_size=1M"},
	{"vhdx", "subformat=fixed,block_state_zero=off"},
	{"vhdx", "log_size=1M"},
	{"vhdx", "log_size=64M"},
	{"vhdx", "log_size=512M"},
	{"vhdx", "log_size=1G"},
	{"vmdk", ""},
	{"vmdk", "subformat=monolithicSparse,zeroed_grain=on"},
	{"vmdk", "subformat=monolithicSparse -S 0"},
	{"vmdk", "subformat=streamOptimized"},
	{"vmdk", "subformat=streamOptimized,zeroed_grain=on"},
	{"vmdk", "subformat=streamOptimized,compat6=on"},
	{"vmdk", "subformat=streamOptimized,adapter_type=buslogic,hwversion=21"},
	{"vmdk", "adapter_type=ide"},
	{"vmdk", "adapter_type=lsilogic"},
	{"vmdk", "adapter_type=buslogic"},
	{"vmdk", "adapter_type=legacyESX"},
	{"vmdk", "hwversion=10"},
	{"vmdk", "toolsversion=2147483647"},
	{"vmdk", "compat6=on"},
}

// change makes one change to b, the disk's bytes at off, and returns qemu-io's command for it.
func change(rnd *rand.Rand, b []byte, off int64) string {
	switch rnd.IntN(4) {
	case 0:
		clear(b)
		return fmt.Sprintf("write -z %d %d", off, len(b))
	case 1:
		clear(b)
		return fmt.Sprintf("write -z -u %d %d", off, len(b))
	default:
		pattern := 1 + rnd.IntN(255)
		for i := range b {
			b[i] = byte(pattern)
		}
		return fmt.Sprintf("write -P %d %d %d", pattern, off, len(b))
	}
}

// writePlaces writes numbered blocks on both sides of table boundaries and far from them, and returns their offsets.
func writePlaces(t *testing.T, path string, size, block int64) []int64 {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	places := []int64{0}
	for at := int64(32 << 20); at < size; at += 160 << 20 { // a VMDK's grain table covers 32 MiB
		places = append(places, at-block, at, at+5<<20)
	}
	places = append(places, (size-block)/block*block)
	for i, at := range places {
		if _, err := f.WriteAt(placed(i, block), at); err != nil {
			t.Fatal(err)
		}
	}
	return places
}

func placed(i int, block int64) []byte { return bytes.Repeat([]byte{byte(i + 1), 1}, int(block/2)) }

// comparePlaces checks that a disk has the blocks of writePlaces, surrounded by zeros, and is mostly holes.
func comparePlaces(t *testing.T, d Disk, places []int64, block int64) {
	t.Helper()
	next, data := 0, int64(0)
	for off := int64(0); ; {
		start, end, err := d.NextData(off)
		if err != nil {
			t.Fatalf("NextData(%d): %v", off, err)
		}
		if next < len(places) && places[next] < start {
			t.Fatalf("no data at %d: the next is at %d", places[next], start)
		}
		if data += end - start; data > int64(len(places))*(2<<20) { // the largest unit of a format here
			t.Fatalf("%d bytes of data up to %d, of %d places", data, end, len(places))
		}
		if start == d.Size() {
			return
		}
		got, want := make([]byte, end-start), make([]byte, end-start)
		for ; next < len(places) && places[next] < end; next++ {
			copy(want[places[next]-start:], placed(next, block))
		}
		if _, err := d.ReadAt(got, start); err != nil {
			t.Fatalf("ReadAt(%d bytes, %d): %v", len(got), start, err)
		}
		sameBytes(t, start, got, want)
		off = end
	}
}
