package hostfs

import (
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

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

// Exposed returns false: access is controlled by inherited ACLs, not by the mode.
func Exposed(fs.FileInfo) bool { return false }
