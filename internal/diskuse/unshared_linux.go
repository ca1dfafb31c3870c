package diskuse

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const zfsMagic = 0x2fc12fc1

// localFileSystems are those whose files no other machine can open, and whose leases count every open file.
var localFileSystems = []uint32{unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC, zfsMagic}

// CheckUnshared returns an error unless overwriting a regular file would affect nobody: it is on a local file system, has
// one name, and is not open, mapped or attached anywhere. Unlike Probe, it sees all users and containers, and fails in doubt.
func CheckUnshared(path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()

	var system unix.Statfs_t
	var stat unix.Stat_t
	switch err := errors.Join(unix.Fstatfs(int(f.Fd()), &system), unix.Fstat(int(f.Fd()), &stat)); {
	case err != nil:
		return err
	case !slices.Contains(localFileSystems, uint32(system.Type)):
		return errors.New("its file system is not known to be local")
	case servesNFS(attribute("/proc/net/rpc/nfsd")):
		return errors.New("this machine runs an NFS server, whose clients can use a file without keeping it open")
	case stat.Nlink != 1:
		return errors.New("it has another hard link")
	}

	// The kernel grants a write lease only to the sole opener of a regular file.
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return fmt.Errorf("another program may have it open: %w", err)
	}
	_, err = unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_UNLCK)
	return err
}

// servesNFS reports whether the statistics of the kernel's NFS server show any threads.
func servesNFS(statistics string) bool {
	for line := range strings.Lines(statistics) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == "th" {
			return fields[1] != "0"
		}
	}
	return false
}

// IsMountedAfterDeletion reports whether a deleted file with this base name is still the source of a bind mount, in any
// visible mount namespace. A container can open the file through such a mount at any time.
func IsMountedAfterDeletion(name string) bool {
	seen := map[string]bool{}
	for _, pid := range names("/proc") {
		namespace, err := os.Readlink("/proc/" + pid + "/ns/mnt")
		if err == nil && seen[namespace] {
			continue
		}
		table := attribute("/proc", pid, "mountinfo")
		seen[namespace] = table != ""
		if strings.Contains(mountEscapes.Replace(table), "/"+name+"//deleted ") {
			return true
		}
	}
	return false
}
