//go:build devices

package diskuse

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

func run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func attach(t *testing.T, image string, flags ...string) string {
	device := run(t, append([]string{"losetup", "--find", "--show", image}, flags...)...)
	t.Cleanup(func() { run(t, "losetup", "--detach", device) })
	return device
}

func mount(t *testing.T, source, point, options string) {
	run(t, "mount", "-o", options, source, point)
	t.Cleanup(func() { run(t, "umount", point) })
}

// TestBlockDevice needs root.
func TestBlockDevice(t *testing.T) {
	t.Run("mounted", func(t *testing.T) {
		image, dir := newImage(t), t.TempDir()
		run(t, "mkfs.ext2", "-q", image)
		device := attach(t, image)
		expect(t, device, "", false)
		expect(t, image, "attached to "+device, true)
		mount(t, device, dir, "ro")
		expect(t, device, "mounted at "+dir, false)
		expect(t, image, "mounted at "+dir, false)
		run(t, "mount", "-o", "remount,rw", dir)
		expect(t, device, "mounted at "+dir, true)
		expect(t, image, "mounted at "+dir, true)
	})
	t.Run("used by a VM", func(t *testing.T) {
		image := newImage(t)
		device := attach(t, image, "--sector-size", "4096")
		if size := SectorSize(open(t, device, os.O_RDONLY)); size != 4096 {
			t.Errorf("sectors of %d bytes", size)
		}
		holdOpen(t, device, os.O_RDWR)
		expect(t, device, "open for writing", true)
		lockAsQEMU(t, image, 100, 101)
		expect(t, device, "QEMU", true)
	})
	t.Run("a file that is a mount point", func(t *testing.T) {
		image, point := newImage(t), newImage(t)
		mount(t, image, point, "bind")
		if IsMountPoint(image) || !IsMountPoint(point) {
			t.Error("the mount point is not recognized")
		}
	})
}
