package sendqueue

import "golang.org/x/sys/unix"

func setLimit(fd uintptr, bytes int) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes) // without it, only memory is lost
}
