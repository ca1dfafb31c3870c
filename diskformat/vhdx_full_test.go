//go:build full

package diskformat

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// With 1 MiB blocks, table entry 4,097 is for a sector bitmap, which only differencing disks use.
func TestVHDXBitmaps(t *testing.T) {
	dir, image := t.TempDir(), ""
	image = filepath.Join(dir, "image")
	qemuImg(t, "create", "-f", "vhdx", "-o", "block_size=1M", image, "9G")
	args := []string{"-f", "vhdx"}
	for _, at := range []int{4095, 4096, 4097, 8191, 8192, 9215} {
		args = append(args, "-c", fmt.Sprintf("write -P %d %dM 512", 1+at%250, at))
	}
	if out, err := exec.Command("qemu-io", append(args, image)...).CombinedOutput(); err != nil || bytes.Contains(out, []byte("failed")) {
		t.Fatalf("qemu-io: %v\n%s", err, out)
	}
	d, err := Open(image, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	p := make([]byte, 513)
	for _, at := range []int64{4095, 4096, 4097, 8191, 8192, 9215} {
		if _, err := d.ReadAt(p, at<<20); err != nil || p[0] != byte(1+at%250) || p[511] != p[0] || p[512] != 0 {
			t.Errorf("block %d: %d, %d, %d, %v", at, p[0], p[511], p[512], err)
		}
	}
	if _, err := d.ReadAt(p, 4000<<20); err != nil || !bytes.Equal(p, make([]byte, 513)) {
		t.Errorf("an empty block: %v", err)
	}
	b, err := os.OpenFile(image, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	bat := d.(*fileDisk).Disk.(*vhdx).bat.offset
	if _, err := b.WriteAt([]byte{6}, bat+4096*8); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(image, Options{}); !errors.Is(err, ErrInconsistent) || !strings.Contains(err.Error(), "entry 4096: entry 0x0000000000000006: sector bitmap") {
		t.Errorf("with a bitmap: %v", err)
	}
}
