package diskformat

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"
)

var layoutMade = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)

// layOut writes a disk through a layout, with its pieces in random order.
func layOut(t testing.TB, rnd *rand.Rand, path string, o Output, disk []byte, data [][2]int64) {
	t.Helper()
	l, err := NewLayout(o, int64(len(disk)), [16]byte{1, 2, 3}, layoutMade)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time changes nothing
		for _, d := range data {
			if err := l.Add(d[0], d[1]-d[0]); err != nil {
				t.Fatal(err)
			}
		}
	}
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, i := range rnd.Perm(len(data)) {
		for at := data[i][0]; at < data[i][1]; {
			off, n, ok := l.Place(at)
			if !ok || n <= 0 {
				t.Fatalf("Place(%d) = %d, %d, %v", at, off, n, ok)
			}
			n = min(n, data[i][1]-at)
			if _, err := f.WriteAt(disk[at:at+n], off); err != nil {
				t.Fatal(err)
			}
			at += n
		}
	}
	size, err := l.Finish(f)
	if err == nil {
		err = f.Truncate(size)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// sparseDisk is a disk of which some aligned blocks hold data.
func sparseDisk(rnd *rand.Rand, size int64) (disk []byte, data [][2]int64) {
	disk = make([]byte, size)
	for at := int64(0); at < size; at += 64 << 10 {
		end := min(at+64<<10, size)
		if rnd.IntN(3) == 0 {
			fillText(rnd, disk[at:end])
			data = append(data, [2]int64{at, end})
		}
		if rnd.IntN(100) == 0 {
			at += 4 << 20
		}
	}
	return disk, data
}

// checkWritten compares an image with the raw disk, using qemu-img.
func checkWritten(t testing.TB, o Output, raw, image string) {
	t.Helper()
	format := "vpc"
	if o == OutputVHDX {
		format = "vhdx"
		qemuImg(t, "check", "-f", format, image)
	}
	if strings.HasPrefix(string(o), "qcow2") {
		format = "qcow2"
		if out := qemuImg(t, "check", "-f", "qcow2", image); !bytes.Contains(out, []byte("No errors were found")) {
			t.Errorf("qemu-img check: %s", out)
		}
	}
	if out := qemuImg(t, "compare", "-f", "raw", "-F", format, raw, image); bytes.Contains(out, []byte("mismatch")) {
		t.Errorf("qemu-img compare: %s", out)
	}
}

func TestLayoutRefused(t *testing.T) {
	for _, test := range []struct {
		o     Output
		size  int64
		want  error
		field string
	}{
		{"vdi", 512, ErrFormat, `output "vdi"`}, {OutputQCOW2, 0, ErrEmpty, "qcow2: size 0"}, {OutputQCOW2, 1000, ErrUnaligned, "qcow2: size 1000"},
		{OutputVHD, vhdWriteMax + 512, ErrTooLarge, "vhd: size 2190433321472: must be at most 2190433320960"},
		{OutputVHDDynamic, 3 << 40, ErrTooLarge, "vhd: size"}, {OutputQCOW2, 33 << 40, ErrTooLarge, "qcow2: size"},
	} {
		if _, err := NewLayout(test.o, test.size, [16]byte{}, layoutMade); !errors.Is(err, test.want) || !strings.Contains(err.Error(), test.field) {
			t.Errorf("%s of %d: %v", test.o, test.size, err)
		}
	}
	if l, err := NewLayout(OutputRaw, 512, [16]byte{}, layoutMade); l != nil || err != nil {
		t.Errorf("raw: %v, %v", l, err)
	}
}
