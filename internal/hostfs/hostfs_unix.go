//go:build unix

package hostfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// TempDirVariable is the environment variable that sets the temporary directory.
const TempDirVariable = "TMPDIR"

// SpaceOf describes the file system that holds dir. It returns errors.ErrUnsupported if that reports no size.
func SpaceOf(dir string) (Space, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return Space{}, err
	}
	if st.Blocks == 0 { // the default answer of a FUSE mount
		return Space{}, errors.ErrUnsupported
	}
	return Space{
		Total:       int64(st.Blocks) * unit(&st),
		Free:        int64(st.Bavail) * unit(&st),
		OutOfInodes: st.Files > 0 && st.Ffree == 0,
	}, nil
}

// OpenFile is os.OpenFile for a file that is renamed or removed while it is open.
func OpenFile(path string, flag int, mode fs.FileMode) (*os.File, error) {
	return os.OpenFile(path, flag, mode)
}

// Flush reports the write errors that a network file system would report on close. f stays open.
func Flush(f *os.File) error {
	fd, err := unix.Dup(int(f.Fd()))
	if err != nil {
		return err
	}
	return unix.Close(fd)
}

// Owner returns the user id of a file's owner.
func Owner(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }

// Group returns the id of a file's group.
func Group(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Gid) }

// Exposed reports whether a file's mode gives other users access.
func Exposed(info fs.FileInfo) bool { return info.Mode().Perm()&0o077 != 0 }

// Rename is os.Rename.
func Rename(from, to string) error { return os.Rename(from, to) }

// MakeSparse does nothing: every file can have holes.
func MakeSparse(*os.File) {}

// IsFull reports whether err means that a file system or a quota is full.
func IsFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

// Identify returns the identity of the file at path, given the result of os.Stat.
func Identify(_ string, info fs.FileInfo) (Identity, error) {
	st := info.Sys().(*syscall.Stat_t)
	return Identity{Device: uint64(st.Dev), Inode: st.Ino, Changed: changeTime(st).UTC(), Links: uint64(st.Nlink)}, nil
}

// Allocated returns the bytes that a file takes on its file system.
func Allocated(info fs.FileInfo) int64 { return info.Sys().(*syscall.Stat_t).Blocks * 512 }
