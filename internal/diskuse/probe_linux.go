package diskuse

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"loggia/internal/printable"
)

// Probe returns the uses of a regular file or a block device: QEMU's locks, mounts, loop devices, and the processes
// that have it open for writing. For a device, that includes its partitions, the disk that it is a partition of, and the
// file behind a loop device. Probe changes nothing, and leaves out what it is not allowed to see.
func Probe(path string) Uses {
	self, ok := openTarget(path)
	if !ok {
		return nil
	}
	targets := append([]target{self}, self.overlapping()...)

	var uses Uses
	for _, t := range targets {
		uses = append(uses, t.locks()...)
	}
	uses = append(uses, self.kernelUses()...)
	uses = append(uses, loops(targets)...)
	return append(uses, writers(targets, nbdThread(self.sysfs()))...)
}

// target is a regular file or a block device.
type target struct {
	path string // absolute, without symbolic links
	info fs.FileInfo
}

func openTarget(path string) (t target, ok bool) {
	path, err := filepath.Abs(path)
	if err == nil {
		t.path, err = filepath.EvalSymlinks(path)
	}
	if err == nil {
		t.info, err = os.Stat(t.path)
	}
	return t, err == nil && (t.info.Mode().IsRegular() || isBlockDevice(t.info))
}

func isBlockDevice(info fs.FileInfo) bool { return info.Mode().Type() == fs.ModeDevice }

// deviceNumber returns MAJOR:MINOR of a block device.
func deviceNumber(info fs.FileInfo) string {
	number := uint64(info.Sys().(*syscall.Stat_t).Rdev)
	return fmt.Sprintf("%d:%d", unix.Major(number), unix.Minor(number))
}

// sysfs returns the directory that describes a block device, or "".
func (t target) sysfs() string {
	if !isBlockDevice(t.info) {
		return ""
	}
	dir, _ := filepath.EvalSymlinks("/sys/dev/block/" + deviceNumber(t.info))
	return dir
}

// attribute returns the text of a file in sysfs or procfs, or "" if it cannot be read.
func attribute(path ...string) string {
	text, _ := os.ReadFile(filepath.Join(path...))
	return strings.TrimSuffix(string(text), "\n")
}

// partitions returns the sysfs directories of a disk's partitions.
func partitions(disk string) (dirs []string) {
	marks, _ := filepath.Glob(filepath.Join(disk, "*", "partition"))
	for _, mark := range marks {
		dirs = append(dirs, filepath.Dir(mark))
	}
	return dirs
}

// overlapping returns the other devices and files that hold some of a device's bytes.
func (t target) overlapping() (others []target) {
	disk := t.sysfs()
	if disk == "" {
		return nil
	}
	related := partitions(disk)
	if attribute(disk, "partition") != "" {
		disk = filepath.Dir(disk)
		related = []string{disk}
	}
	paths := []string{attribute(disk, "loop", "backing_file")}
	for _, dir := range related {
		paths = append(paths, "/dev/"+filepath.Base(dir))
	}
	for _, path := range paths {
		if other, ok := openTarget(path); ok {
			others = append(others, other)
		}
	}
	return others
}

// QEMU takes a shared lock on one byte of an image for each permission that it holds.
const (
	qemuReads    = 100
	qemuWrites   = 101
	qemuLockArea = 300 // all of its locks lie below this offset
)

// locks reports the locks that QEMU holds, and the write lock of any other program.
func (t target) locks() Uses {
	f, err := os.OpenFile(t.path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	for _, offset := range []int64{qemuWrites, qemuReads} {
		lock := unix.Flock_t{Type: unix.F_WRLCK, Start: offset, Len: 1}
		if unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock) != nil {
			return nil
		}
		byQEMU := lock.Type == unix.F_RDLCK && lock.Start >= qemuReads && lock.Len > 0 && lock.Start+lock.Len <= qemuLockArea
		switch {
		case lock.Type == unix.F_WRLCK:
			return Uses{{By: "locked for writing by another program", Writes: true}}
		case byQEMU && offset == qemuWrites:
			return Uses{{By: "locked for writing by QEMU (the disk of a running VM)", Writes: true}}
		case byQEMU:
			return Uses{{By: "locked for reading by QEMU (the base image of a running VM)"}}
		}
	}
	return nil
}

// kernelUses reports the mounts of a device, or else that something holds it exclusively.
func (t target) kernelUses() Uses {
	if !isBlockDevice(t.info) {
		return nil
	}
	f, err := os.OpenFile(t.path, os.O_RDONLY|os.O_EXCL|syscall.O_NONBLOCK, 0)
	if err == nil {
		f.Close()
	}
	if !errors.Is(err, syscall.EBUSY) {
		return nil
	}
	if uses := mounts(t.sysfs()); len(uses) > 0 {
		return uses
	}
	return Uses{{
		By:        "held by the kernel or a program (a mount, swap, LVM or RAID; see lsblk)",
		Writes:    true,
		Exclusive: true,
	}}
}

// mounts returns the mounts of a block device and of its partitions. disk is the device's sysfs directory.
func mounts(disk string) (uses Uses) {
	if disk == "" {
		return nil
	}
	var aliases []string
	for _, dir := range append(partitions(disk), disk) {
		aliases = append(aliases, attribute(dir, "dev"), "/dev/"+filepath.Base(dir))
	}
	for line := range strings.Lines(attribute("/proc/self/mountinfo")) {
		// ID PARENT MAJOR:MINOR ROOT POINT OPTIONS... - TYPE SOURCE OPTIONS. On btrfs, only SOURCE names the device.
		before, after, _ := strings.Cut(line, " - ")
		mount := strings.Fields(before)
		system := strings.Fields(after)
		if len(mount) < 5 || len(system) < 3 || !slices.Contains(aliases, mount[2]) && !slices.Contains(aliases, system[1]) {
			continue
		}
		uses = append(uses, Use{
			By:        "mounted at " + printable.Line(strings.ReplaceAll(mount[4], `\040`, " ")),
			Writes:    strings.HasPrefix(system[2], "rw"),
			Exclusive: true,
		})
	}
	return uses
}

// loops returns the loop devices that are attached to a target and are not targets themselves.
func loops(targets []target) (uses Uses) {
	devices, _ := filepath.Glob("/sys/block/loop*")
	for _, dir := range devices {
		number := attribute(dir, "dev")
		isTarget := slices.ContainsFunc(targets, func(t target) bool { return isBlockDevice(t.info) && deviceNumber(t.info) == number })
		backing := attribute(dir, "loop", "backing_file")
		if isTarget || !namesTarget(backing, targets) {
			continue
		}
		use := Use{By: "attached to /dev/" + filepath.Base(dir), Writes: attribute(dir, "ro") != "1"}
		if mounted := mounts(dir); len(mounted) > 0 {
			use.By += " and " + mounted[0].By
			use.Writes = len(mounted.Writers()) > 0
		}
		uses = append(uses, use)
	}
	return uses
}

// nbdThread returns the id of the thread that has connected an NBD device, or "". dir is the sysfs directory of a disk or
// of a partition.
func nbdThread(dir string) string {
	if dir == "" {
		return ""
	}
	if attribute(dir, "partition") != "" {
		dir = filepath.Dir(dir)
	}
	return attribute(dir, "pid")
}

// servesNBD reports whether a process has the thread that nbdThread has returned. That id is the host's, so inside a
// container only the program's name shows it.
func servesNBD(process, thread string) bool {
	if thread == "" {
		return false
	}
	name := attribute(process, "comm")
	return slices.Contains(names(process+"/task"), thread) || name == "qemu-nbd" || name == "nbd-client"
}

// scanLimit bounds the search of /proc, on a machine with millions of open files.
const scanLimit = 3 * time.Second

// writers returns the processes that have a target open for writing. It returns none if this process is among them,
// because the process has then inherited the descriptor from a script that intends it to use the file. It leaves out
// the server of an NBD device, which holds the device open only to keep it connected.
func writers(targets []target, serverThread string) (uses Uses) {
	if opensForWriting("/proc/self", targets) {
		return nil
	}
	deadline := time.Now().Add(scanLimit)
	for _, pid := range names("/proc") {
		if _, err := strconv.Atoi(pid); err != nil || time.Now().After(deadline) {
			continue
		}
		if process := "/proc/" + pid; opensForWriting(process, targets) && !servesNBD(process, serverThread) {
			by := fmt.Sprintf("open for writing in process %s (%s)", pid, printable.Line(attribute(process, "comm")))
			uses = append(uses, Use{By: by, Writes: true})
		}
	}
	return uses
}

func opensForWriting(process string, targets []target) bool {
	return slices.ContainsFunc(names(process+"/fd"), func(fd string) bool {
		link := process + "/fd/" + fd
		name, err := os.Readlink(link)
		if err != nil || !mayBeTarget(name, targets) {
			return false
		}
		info, err := os.Lstat(link) // the link's mode shows how the file was opened
		return err == nil && info.Mode()&0o200 != 0 && leadsToTarget(link, targets)
	})
}

// names lists a directory, as far as it can be read.
func names(dir string) []string {
	f, err := os.Open(dir)
	if err != nil {
		return nil
	}
	defer f.Close()
	list, _ := f.Readdirnames(0)
	return list
}

// IsMountPoint reports whether something is mounted on path. It needs Linux 5.8.
func IsMountPoint(path string) bool {
	var stat unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, path, 0, 0, &stat) == nil && stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

// SectorSize returns the logical sector size of a block device, or 0 if it is unknown.
func SectorSize(device *os.File) int {
	size, err := unix.IoctlGetUint32(int(device.Fd()), unix.BLKSSZGET)
	if err != nil {
		return 0
	}
	return int(size)
}
