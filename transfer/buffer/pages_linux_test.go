package buffer

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
	"unsafe"
)

// wantsHugePages reports whether the mapping that contains an address has the flag that MADV_HUGEPAGE sets.
func wantsHugePages(t *testing.T, address uintptr) bool {
	mappings, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	inside := false
	for line := range strings.Lines(string(mappings)) {
		var start, end uintptr
		if n, _ := fmt.Sscanf(line, "%x-%x", &start, &end); n == 2 {
			inside = start <= address && address < end
		} else if inside && strings.HasPrefix(line, "VmFlags:") {
			return strings.Contains(line, " hg")
		}
	}
	return false
}

func TestCollectedBufferWithdrawsHugePages(t *testing.T) {
	middle := uintptr(unsafe.Pointer(&allocate(4 * hugePage)[2*hugePage]))
	for collections := 0; wantsHugePages(t, middle); collections++ {
		if collections == 10_000 {
			t.Fatal("the freed memory still requests huge pages")
		}
		runtime.GC()
		runtime.Gosched() // cleanups run in another goroutine
	}
}
