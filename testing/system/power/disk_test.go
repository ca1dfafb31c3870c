//go:build full

package power

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"loggia/internal/backoff"
	"loggia/testing/harness/loopfs"
)

var canary = bytes.Repeat([]byte("canary\n"), 1000)

// disk is a file system that this test made.
type disk struct{ *loopfs.FS }

// newDisk mounts a file system until the test ends, and makes link a symbolic link to an empty directory on it.
func newDisk(t *testing.T, kind, link string) disk {
	fs, err := loopfs.New(t.TempDir(), kind, 4<<30) // sparse; a store keeps 1 GiB free
	must(t, err)
	d := disk{fs}
	t.Cleanup(func() { must(t, d.Unmount()) })
	files := filepath.Join(d.Dir, "files")
	must(t, os.Mkdir(files, 0o700))
	must(t, os.MkdirAll(filepath.Dir(link), 0o700))
	must(t, os.Symlink(files, link))
	must(t, os.WriteFile(filepath.Join(d.Dir, "synced"), canary, 0o600))
	_, err = d.Used() // syncs
	must(t, err)
	return d
}

// open opens the mount point. It fails unless the kernel says that the directory is on a loop device backed by d's image.
func (d disk) open() (*os.File, error) {
	dir, err := os.Open(d.Dir)
	if err != nil {
		return nil, err
	}
	var stat unix.Stat_t
	if unix.Fstat(int(dir.Fd()), &stat) == nil {
		device := uint64(stat.Dev)
		name, _ := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/loop/backing_file", unix.Major(device), unix.Minor(device)))
		backing, _ := os.Stat(strings.TrimSuffix(string(name), "\n"))
		if image, err := os.Stat(d.Image); err == nil && os.SameFile(backing, image) {
			return dir, nil
		}
	}
	_ = dir.Close()
	return nil, fmt.Errorf("%s is not a mount of %s", d.Dir, d.Image)
}

// shutDown writes an unsynced canary, and stops the file system without flushing data or its log.
func (d disk) shutDown() error {
	dir, err := d.open()
	if err != nil {
		return fmt.Errorf("refusing to shut down: %w", err)
	}
	defer dir.Close()
	if err := os.WriteFile(filepath.Join(d.Dir, "unsynced"), canary, 0o600); err != nil {
		return err
	}
	// xfs_io gets the descriptor that was checked. The path could lead to the machine's own file system by now.
	cmd := exec.Command("xfs_io", "-x", "-c", "shutdown", "/proc/self/fd/3")
	cmd.ExtraFiles = []*os.File{dir}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("xfs_io (needs scripts/setup.sh test): %w: %s", err, out)
	}
	return nil
}

// awaitDetach waits until the image has no loop device. Until then, a mount would get the stopped file system again.
func (d disk) awaitDetach(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	for {
		devices, err := exec.Command("losetup", "--associated", d.Image).Output()
		if must(t, err); len(devices) == 0 {
			return
		}
		if backoff.Sleep(ctx, 100*time.Millisecond) != nil {
			t.Fatalf("the file system is still in use, perhaps in another mount namespace: %s", devices)
		}
	}
}

// remount recovers the file system, and asserts that the cut dropped the unsynced canary and kept the synced one.
func (d disk) remount(t *testing.T) {
	must(t, d.Unmount())
	d.awaitDetach(t)
	must(t, d.Mount())
	unsynced := filepath.Join(d.Dir, "unsynced")
	if got, _ := os.ReadFile(unsynced); bytes.Equal(got, canary) {
		t.Fatalf("%s survived, so the cut does not drop unsynced data", unsynced)
	}
	must(t, os.RemoveAll(unsynced))
	if got, err := os.ReadFile(filepath.Join(d.Dir, "synced")); !bytes.Equal(got, canary) {
		t.Fatalf("%s lost a synced file: %v", d.Dir, err)
	}
}

// Both file systems are the test's own, so a broken guard harms nothing else.
func TestShutDownRefusesAnotherFileSystem(t *testing.T) {
	a, b := newDisk(t, "ext4", filepath.Join(t.TempDir(), "a")), newDisk(t, "ext4", filepath.Join(t.TempDir(), "b"))
	if (disk{&loopfs.FS{Dir: a.Dir, Image: b.Image}}).shutDown() == nil {
		t.Fatal("shut down the mount of another image")
	}
	must(t, os.WriteFile(filepath.Join(a.Dir, "alive"), nil, 0o600))
}

// Any program on the machine that makes a mount namespace holds the file system for as long as it runs.
func TestRemountOutlastsAnotherNamespace(t *testing.T) {
	d := newDisk(t, "ext4", filepath.Join(t.TempDir(), "a"))
	other := exec.Command("sleep", "2")
	other.SysProcAttr = &unix.SysProcAttr{Unshareflags: unix.CLONE_NEWNS}
	must(t, other.Start())
	defer func() { must(t, other.Wait()) }()
	must(t, d.shutDown())
	d.remount(t)
}
