package hostfs

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// DKIOCGETBLOCKSIZE and DKIOCGETBLOCKCOUNT of <sys/disk.h>.
const (
	getBlockSize  = 0x40046418
	getBlockCount = 0x40086419
)

// Size returns the length of a regular file or a block device. Neither stat nor lseek reports a device's.
func Size(f *os.File) (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	if info.Mode()&fs.ModeDevice == 0 {
		return info.Size(), nil
	}
	size, sizeErr := unix.IoctlGetInt(int(f.Fd()), getBlockSize)
	count, countErr := unix.IoctlGetInt(int(f.Fd()), getBlockCount)
	if err := errors.Join(sizeErr, countErr); err != nil {
		return 0, &fs.PathError{Op: "ioctl", Path: f.Name(), Err: err}
	}
	return int64(size) * int64(count), nil
}

// Sync makes a regular file or a block device durable.
func Sync(f *os.File) error {
	err := f.Sync()
	if errors.Is(err, unix.ENOTTY) { // a device does not know F_FULLFSYNC
		return os.NewSyscallError("fsync", unix.Fsync(int(f.Fd())))
	}
	return err
}
