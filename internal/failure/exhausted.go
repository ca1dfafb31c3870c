package failure

import (
	"errors"
	"syscall"
)

// Exhausted reports whether err means that this process or its machine has run out of file descriptors or memory. Such
// an error says nothing about the file or the store that was being read, so it must never count as damage.
func Exhausted(err error) bool {
	for _, errno := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, syscall.ENOBUFS} {
		if errors.Is(err, errno) {
			return true
		}
	}
	return false
}
