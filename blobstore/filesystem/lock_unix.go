//go:build unix

package filesystem

import (
	"os"

	"golang.org/x/sys/unix"
)

const noFollow = unix.O_NOFOLLOW

func lockShared(dir *os.File) error { return unix.Flock(int(dir.Fd()), unix.LOCK_SH) }
