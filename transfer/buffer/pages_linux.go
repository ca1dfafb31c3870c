package buffer

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const hugePage = 2 << 20

// hugePages requests transparent huge pages for new memory before its first use. In a virtual machine, the kernel took
// 30 times as long to allocate and clear 4 KiB pages (docs/development/tuning.md). Adjacent heap memory is affected too. If huge
// pages are unavailable, the call has no effect.
func hugePages(b []byte) {
	start := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	end := (start + uintptr(len(b)) + hugePage - 1) &^ (hugePage - 1)
	start &^= hugePage - 1
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, end-start, unix.MADV_HUGEPAGE)
}
