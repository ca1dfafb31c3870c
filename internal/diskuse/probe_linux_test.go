package diskuse

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func newImage(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "disk.raw")
	if err := os.WriteFile(path, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func open(t *testing.T, path string, flag int) *os.File {
	f, err := os.OpenFile(path, flag, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return f
}

// lockAsQEMU takes shared locks on single bytes.
func lockAsQEMU(t *testing.T, path string, offsets ...int64) {
	f := open(t, path, os.O_RDONLY)
	for _, offset := range offsets {
		if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: offset, Len: 1}); err != nil {
			t.Fatal(err)
		}
	}
}

// holdOpen starts a process that is the only one to have a file open.
func holdOpen(t *testing.T, path string, flag int) (pid int) {
	cmd, f := exec.Command("sleep", "600"), open(t, path, flag)
	cmd.ExtraFiles = []*os.File{f}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	f.Close()
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	return cmd.Process.Pid
}

func expect(t *testing.T, path, want string, writes bool) {
	t.Helper()
	uses := Probe(path)
	if !strings.Contains(uses.String(), want) || (len(uses) == 0) != (want == "") || (len(uses.Writers()) > 0) != writes {
		t.Errorf("%s: got %+v, want %q with writes %t", path, uses, want, writes)
	}
}

func TestQEMUsLocks(t *testing.T) {
	image := newImage(t)
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(image, link); err != nil {
		t.Fatal(err)
	}
	expect(t, link, "", false)
	lockAsQEMU(t, image, 100, 201, 203)
	expect(t, link, "locked for reading by QEMU", false)
	lockAsQEMU(t, image, 100, 101, 103, 201, 203)
	expect(t, link, "locked for writing by QEMU", true)
	expect(t, image+".missing", "", false)
}

func TestOpenFiles(t *testing.T) {
	image, namesake := newImage(t), newImage(t)
	holdOpen(t, image, os.O_RDONLY)
	expect(t, image, "", false)
	holdOpen(t, image, os.O_WRONLY)
	expect(t, image, "open for writing in process", true)
	expect(t, namesake, "", false)
	open(t, image, os.O_RDWR) // as if a script had passed it on
	expect(t, image, "", false)
}

func TestLocksOfOtherPrograms(t *testing.T) {
	image := newImage(t)
	f := open(t, image, os.O_RDWR)
	lockWholeFile := func(kind int16) {
		if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: kind}); err != nil {
			t.Fatal(err)
		}
	}
	lockWholeFile(unix.F_RDLCK) // this covers the bytes that QEMU locks, but it is not QEMU's lock
	expect(t, image, "", false)
	lockWholeFile(unix.F_WRLCK)
	expect(t, image, "locked for writing by another program", true)
}

// Mounting needs root, so the test describes a disk whose partition has the device number of a mount that always exists.
func TestMountedPartitionOccupiesItsDisk(t *testing.T) {
	disk := filepath.Join(t.TempDir(), "testdisk")
	describe := func(name, value string) {
		path := filepath.Join(disk, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(value+"\n"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	describe("dev", "4095:0")
	describe("testdisk1/partition", "1")
	describe("testdisk1/dev", "4095:1")
	if uses := mounts(disk); len(uses) > 0 {
		t.Errorf("a disk without mounts is %s", uses)
	}

	var proc unix.Stat_t
	if err := unix.Stat("/proc", &proc); err != nil {
		t.Fatal(err)
	}
	describe("testdisk2/partition", "2")
	describe("testdisk2/dev", fmt.Sprintf("%d:%d", unix.Major(uint64(proc.Dev)), unix.Minor(uint64(proc.Dev))))
	if uses := mounts(disk); !slices.Contains(uses, Use{By: "mounted at /proc", Writes: true, Exclusive: true}) {
		t.Errorf("got %+v, want the mount of the second partition", uses)
	}
}

// deviceNode describes a block device, which only root can create.
type deviceNode struct {
	fs.FileInfo
	stat syscall.Stat_t
}

func (deviceNode) Mode() fs.FileMode { return fs.ModeDevice }
func (d deviceNode) Sys() any        { return &d.stat }

// A container has its own node for a device of the host.
func TestNodesOfOneDeviceAreTheSameDisk(t *testing.T) {
	disk := target{info: deviceNode{stat: syscall.Stat_t{Ino: 1, Rdev: 0x801}}}
	if disk.identity() != (target{info: deviceNode{stat: syscall.Stat_t{Ino: 2, Rdev: 0x801}}}).identity() {
		t.Error("a second node of the device counts as another disk")
	}
	if disk.identity() == (target{info: deviceNode{stat: syscall.Stat_t{Ino: 1, Rdev: 0x802}}}).identity() {
		t.Error("another device counts as the same disk")
	}
}

func TestFileHasNoSectorSize(t *testing.T) {
	if size := SectorSize(open(t, newImage(t), os.O_RDONLY)); size != 0 {
		t.Errorf("got sectors of %d bytes", size)
	}
}

// The test describes an NBD device as sysfs does, because connecting one needs root and a kernel module.
func TestServerOfAnNBDDeviceIsNoWriter(t *testing.T) {
	image, disk := newImage(t), t.TempDir()
	device, _ := openTarget(image)
	partition := filepath.Join(disk, "nbd0p1")
	server := holdOpen(t, image, os.O_RDWR)
	guest := holdOpen(t, image, os.O_RDWR)
	if err := errors.Join(os.Mkdir(partition, 0o700), os.WriteFile(partition+"/partition", []byte("1\n"), 0o600),
		os.WriteFile(disk+"/pid", fmt.Appendln(nil, server), 0o600)); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{disk, partition} {
		if uses := writers([]target{device}, nbdThread(dir)); len(uses) != 1 || !strings.Contains(uses[0].By, fmt.Sprint(guest)) {
			t.Errorf("%s: got %+v, want only process %d", dir, uses, guest)
		}
	}
	for _, thread := range names("/proc/self/task") { // qemu-nbd does not connect in its main thread
		if !servesNBD("/proc/self", thread) {
			t.Errorf("thread %s is not found in its process", thread)
		}
	}
}

const mountTable = `2 1 0:40 / /mnt/a\040b rw - nfs server:/ rw
1 0 8:1 / / rw - ext4 /dev/sda1 rw
3 2 0:41 / /mnt/a\040b rw - fuse dead rw
`

func TestFileSystemOf(t *testing.T) {
	for path, want := range map[string]string{"/disk": "8:1", "/mnt/a b/disk": "0:41", "/mnt/a b": "0:41", "/mnt/a bc": "8:1"} {
		if got := fileSystemOf(mountTable, path); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func FuzzFileSystemOf(f *testing.F) {
	f.Add(mountTable, "/mnt/a b/disk")
	f.Fuzz(func(t *testing.T, table, path string) {
		if got := fileSystemOf(table, path); !strings.Contains(table, got) {
			t.Errorf("%q is not in the table", got)
		}
	})
}
