//go:build devices

package diskuse

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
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

// exportOverFUSE mounts a file system on the directory of path, with a disk of that name. It returns the server.
func exportOverFUSE(t *testing.T, path string) *os.Process {
	point := filepath.Dir(path)
	server := exec.Command("nbdfuse", path, "--socket-activation", "qemu-nbd", "-f", "raw", newImage(t))
	server.Stderr = os.Stderr
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		run(t, "umount", "--lazy", point)
		server.Wait()
	})
	await(t, "the export is mounted", func() bool { return IsMountPoint(point) })
	return server.Process
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	poll, limit := time.Tick(10*time.Millisecond), time.After(time.Minute)
	for !condition() {
		select {
		case <-poll:
		case <-limit:
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func statHangs(path string) bool {
	done := make(chan struct{})
	go func() {
		os.Stat(path)
		close(done)
	}()
	select {
	case <-done:
		return false
	case <-time.After(time.Second):
		return true
	}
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
	t.Run("attached through a bind mount", func(t *testing.T) {
		image, dir := newImage(t), t.TempDir()
		mount(t, filepath.Dir(image), dir, "bind")
		expect(t, image, "attached to "+attach(t, filepath.Join(dir, filepath.Base(image))), true)
	})
	t.Run("beside a dead mount", func(t *testing.T) {
		image, namesake := newImage(t), filepath.Join(t.TempDir(), "disk.raw")
		server := exportOverFUSE(t, namesake)
		holdOpen(t, namesake, os.O_RDWR)
		expect(t, namesake, "open for writing", true)
		expect(t, namesake, "attached to "+attach(t, namesake), true)

		server.Signal(syscall.SIGSTOP)
		defer server.Signal(syscall.SIGCONT)
		await(t, "the cached attributes have expired", func() bool { return statHangs(namesake) })
		revive := time.AfterFunc(30*time.Second, func() { server.Signal(syscall.SIGCONT) })
		expect(t, image, "", false)
		if !revive.Stop() {
			t.Error("the probe waited for the dead mount")
		}
	})
	t.Run("a file that is a mount point", func(t *testing.T) {
		image, point := newImage(t), newImage(t)
		mount(t, image, point, "bind")
		if IsMountPoint(image) || !IsMountPoint(point) {
			t.Error("the mount point is not recognized")
		}
	})
}
