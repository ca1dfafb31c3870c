package buffer

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const hugePage = 2 << 20

// hugePages asks for huge pages below new memory, before its first use: in a virtual machine it took the kernel 30 times as long to find and clear
// pages of 4 KiB (docs/tuning.md). What lies beside it on the heap gets them, too. Where there are none to be had all is as before.
func hugePages(b []byte) {
	start := uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	end := (start + uintptr(len(b)) + hugePage - 1) &^ (hugePage - 1)
	start &^= hugePage - 1
	_, _, _ = unix.Syscall(unix.SYS_MADVISE, start, end-start, unix.MADV_HUGEPAGE)
}
