//go:build full

package diskformat

import (
	"os"
	"path/filepath"
	"testing"

	"loggia/testing/harness/seeded"
)

// qemu-img cannot write a VMDK with a footer, but it must read the same bytes from one as this package.
func TestVMDKFooter(t *testing.T) {
	rnd, dir := seeded.Rand(t), t.TempDir()
	raw, image := filepath.Join(dir, "raw"), filepath.Join(dir, "stream.vmdk")
	disk := writeRaw(t, rnd, raw, 400<<12)
	b := streamVMDK(t, disk)
	if err := os.WriteFile(image, b, 0o600); err != nil {
		t.Fatal(err)
	}
	qemuImg(t, "compare", "-f", "raw", "-F", "vmdk", raw, image)
	d, err := Open(image, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	compareDisk(t, rnd, d, disk)
}
