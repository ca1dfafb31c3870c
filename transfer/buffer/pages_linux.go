package buffer

import (
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

const hugePage = 2 << 20

// hugePages requests transparent huge pages for new memory before its first use. In a virtual machine, the kernel took
// 30 times as long to allocate and clear 4 KiB pages (docs/development/tuning.md). Adjacent heap memory is affected too. If huge
// pages are unavailable, the call has no effect.
//
// The request is withdrawn when b is garbage collected. Otherwise the kernel would keep filling in the pages that Go
// has returned to it, and the process would exceed Go's memory limit.
func hugePages(b []byte) {
	start := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	end := (start + uintptr(len(b)) + hugePage - 1) &^ (hugePage - 1)
	start &^= hugePage - 1
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, end-start, unix.MADV_HUGEPAGE)
	runtime.AddCleanup(unsafe.SliceData(b), func(length uintptr) {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, length, unix.MADV_NOHUGEPAGE)
	}, end-start)
}
