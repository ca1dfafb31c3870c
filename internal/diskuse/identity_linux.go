package diskuse

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The files of other programs may lie on a mount whose server is dead, where a stat or a lookup never returns. The
// functions of this file compare them with the targets without waiting for such a server.

// identityTimeout limits the wait for a file system that asks its server even for cached attributes.
const identityTimeout = time.Second

// identity is equal for all names of a file, and for all nodes of a block device.
type identity struct {
	device, inode uint64 // of a file
	block         uint64 // the number of a block device
}

func (t target) identity() identity {
	stat := t.info.Sys().(*syscall.Stat_t)
	if isBlockDevice(t.info) {
		return identity{block: uint64(stat.Rdev)}
	}
	return identity{device: uint64(stat.Dev), inode: stat.Ino}
}

// cachedIdentity returns the identity of a file from the kernel's cache, or the zero value.
func cachedIdentity(path string) identity {
	var stat unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, unix.AT_STATX_DONT_SYNC|unix.AT_NO_AUTOMOUNT, unix.STATX_TYPE|unix.STATX_INO, &stat)
	switch {
	case err == unix.ENOSYS || err == unix.EPERM: // before Linux 4.11, or under an old seccomp profile
		if info, err := os.Stat(path); err == nil {
			return target{info: info}.identity()
		}
		return identity{}
	case err != nil:
		return identity{}
	case stat.Mode&unix.S_IFMT == unix.S_IFBLK:
		return identity{block: unix.Mkdev(stat.Rdev_major, stat.Rdev_minor)}
	}
	return identity{device: unix.Mkdev(stat.Dev_major, stat.Dev_minor), inode: stat.Ino}
}

// leadsToTarget reports whether path is one of the targets.
func leadsToTarget(path string, targets []target) bool {
	found := make(chan identity, 1)
	go func() { found <- cachedIdentity(path) }()
	select {
	case id := <-found:
		return slices.ContainsFunc(targets, func(t target) bool { return t.identity() == id })
	case <-time.After(identityTimeout):
		return false // the targets have just responded
	}
}

// mayBeTarget reports whether a file's name allows it to be one of the targets.
func mayBeTarget(name string, targets []target) bool {
	return slices.ContainsFunc(targets, func(t target) bool {
		return filepath.Base(name) == filepath.Base(t.path) || isBlockDevice(t.info) && strings.HasPrefix(name, "/dev/")
	})
}

// namesTarget is leadsToTarget for a path outside /proc, whose lookup can hang too. It looks only in /dev and on the file
// systems of the targets.
func namesTarget(path string, targets []target) bool {
	if !mayBeTarget(path, targets) {
		return false
	}
	table := attribute("/proc/self/mountinfo")
	system := fileSystemOf(table, path)
	shared := slices.ContainsFunc(targets, func(t target) bool { return fileSystemOf(table, t.path) == system })
	return (shared || strings.HasPrefix(path, "/dev/")) && leadsToTarget(path, targets)
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// fileSystemOf returns MAJOR:MINOR of the innermost mount around an absolute path. table is the text of mountinfo.
func fileSystemOf(table, path string) (number string) {
	longest := 0
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 5 {
			continue
		}
		point := strings.TrimSuffix(mountEscapes.Replace(fields[4]), "/") + "/"
		if len(point) >= longest && strings.HasPrefix(path+"/", point) {
			longest = len(point)
			number = fields[2]
		}
	}
	return number
}
