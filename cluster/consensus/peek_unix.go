//go:build unix

package consensus

import (
	"errors"

	"golang.org/x/sys/unix"
)

// socketIdle reports whether a socket is open and has nothing to read.
func socketIdle(fd uintptr) bool {
	_, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
	return errors.Is(err, unix.EAGAIN)
}
