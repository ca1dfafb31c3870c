//go:build unix

package filelock

import (
	"os"

	"golang.org/x/sys/unix"
)

// TryLock locks f, or returns false if another open file has the lock.
func TryLock(f *os.File) (bool, error) {
	err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == unix.EWOULDBLOCK {
		return false, nil
	}
	return err == nil, err
}
