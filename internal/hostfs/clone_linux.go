package hostfs

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// CloneAlignment returns the alignment in bytes that Clone needs in dir, or 0 unless dir is on XFS or btrfs. Clone can
// fail even so, for example on an XFS that was created without reflinks.
func CloneAlignment(dir string) int64 {
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) != nil || uint32(st.Type) != unix.XFS_SUPER_MAGIC && uint32(st.Type) != unix.BTRFS_SUPER_MAGIC {
		return 0
	}
	return max(int64(st.Bsize), int64(os.Getpagesize()))
}

// Clone makes n > 0 bytes at dstOff of dst share the blocks at srcOff of src. A later write to either file does not
// change the other. After an error, a part of the range may have been cloned.
func Clone(dst *os.File, dstOff int64, src *os.File, srcOff, n int64) error {
	defer runtime.KeepAlive(dst)
	defer runtime.KeepAlive(src)
	return unix.IoctlFileCloneRange(int(dst.Fd()), &unix.FileCloneRange{
		Src_fd:      int64(src.Fd()),
		Src_offset:  uint64(srcOff),
		Src_length:  uint64(n),
		Dest_offset: uint64(dstOff),
	})
}

// ReopenDirect opens f again for reads that bypass the page cache. Their offsets, lengths and buffers must be aligned.
func ReopenDirect(f *os.File) (*os.File, error) {
	defer runtime.KeepAlive(f)
	return os.OpenFile(fmt.Sprint("/proc/self/fd/", f.Fd()), os.O_RDONLY|unix.O_DIRECT, 0)
}
