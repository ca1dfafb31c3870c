package hostfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
	"unsafe"

	"golang.org/x/sys/windows"

	"loggia/internal/backoff"
)

// TempDirVariable is the environment variable that sets the temporary directory.
const TempDirVariable = "TMP"

// renameTimeout is how long Rename waits for another program, such as a virus scanner, to close a file.
const renameTimeout = 2 * time.Second

// SpaceOf describes the file system that holds dir.
func SpaceOf(dir string) (Space, error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return Space{}, err
	}
	var free, total uint64
	err = windows.GetDiskFreeSpaceEx(name, &free, &total, nil)
	return Space{Total: int64(total), Free: int64(free)}, err
}

// OpenFile is os.OpenFile for a file that is renamed or removed while it is open.
// That takes FILE_SHARE_DELETE, which os.Root sets and os.OpenFile does not.
func OpenFile(path string, flag int, mode fs.FileMode) (*os.File, error) {
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.OpenFile(filepath.Base(path), flag, mode)
}

// Flush does nothing: closing a handle reports no write errors on Windows.
func Flush(*os.File) error { return nil }

// Owner returns -1, like os.Geteuid.
func Owner(fs.FileInfo) int { return -1 }

// Group returns -1, like os.Getegid.
func Group(fs.FileInfo) int { return -1 }

// Exposed returns false: access is controlled by inherited ACLs, not by the mode.
func Exposed(fs.FileInfo) bool { return false }

// Rename is os.Rename, except that it replaces a read-only file, and waits briefly for a file that is in use.
func Rename(from, to string) (err error) {
	if old, statErr := os.Lstat(to); statErr == nil && old.Mode().IsRegular() && old.Mode()&0o200 == 0 {
		if err := os.Chmod(to, 0o666); err != nil {
			return err
		}
		defer func() {
			if err != nil {
				_ = os.Chmod(to, old.Mode())
			}
		}()
	}
	deadline := time.Now().Add(renameTimeout)
	delays := backoff.Policy{Base: time.Millisecond, Max: 50 * time.Millisecond}
	for attempt := 0; ; attempt++ {
		err = os.Rename(from, to)
		if !errors.Is(err, windows.ERROR_ACCESS_DENIED) && !errors.Is(err, windows.ERROR_SHARING_VIOLATION) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%w (Windows cannot replace an open file; close the programs that use it)", err)
		}
		time.Sleep(delays.Ceiling(attempt))
	}
}

// MakeSparse lets the unwritten parts of f take no space. On a file system without sparse files, it does nothing.
func MakeSparse(f *os.File) {
	var returned uint32
	_ = windows.DeviceIoControl(windows.Handle(f.Fd()), windows.FSCTL_SET_SPARSE, nil, 0, nil, 0, &returned, nil)
}

// IsFull reports whether err means that a file system or a quota is full.
func IsFull(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL) ||
		errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED)
}

// basicInfo is FILE_BASIC_INFO.
type basicInfo struct {
	created, accessed, written, changed windows.Filetime
	attributes                          uint64 // 32 bits and padding; it also aligns the structure
}

// Identify returns the identity of the file at path, given the result of os.Stat.
func Identify(path string, _ fs.FileInfo) (Identity, error) {
	f, err := os.Open(path)
	if err != nil {
		return Identity{}, err
	}
	defer f.Close()
	handle := windows.Handle(f.Fd())
	var file windows.ByHandleFileInformation
	if err := windows.GetFileInformationByHandle(handle, &file); err != nil {
		return Identity{}, &fs.PathError{Op: "stat", Path: path, Err: err}
	}
	id := Identity{Device: uint64(file.VolumeSerialNumber), Inode: uint64(file.FileIndexHigh)<<32 | uint64(file.FileIndexLow)}
	id.Links = uint64(file.NumberOfLinks)
	var basic basicInfo
	err = windows.GetFileInformationByHandleEx(handle, windows.FileBasicInfo,
		(*byte)(unsafe.Pointer(&basic)), uint32(unsafe.Sizeof(basic)))
	if err == nil && basic.changed != (windows.Filetime{}) { // FAT has no change time
		id.Changed = time.Unix(0, basic.changed.Nanoseconds()).UTC()
	}
	return id, nil
}

// Allocated returns a file's length, which is an upper bound on the space that it takes.
func Allocated(info fs.FileInfo) int64 { return info.Size() }
