package hostfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// Prefetch starts to read length bytes at each offset into the page cache, and does not wait for them. It is only a hint,
// so it ignores errors. f may be closed meanwhile.
func Prefetch(f *os.File, offsets []int64, length int64) {
	conn, err := f.SyscallConn()
	if err != nil {
		return
	}
	_ = conn.Control(func(fd uintptr) {
		for _, offset := range offsets {
			_ = unix.Fadvise(int(fd), offset, length, unix.FADV_WILLNEED)
		}
	})
}
