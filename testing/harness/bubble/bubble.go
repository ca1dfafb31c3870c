package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

// processors is held by the bubble that has lowered GOMAXPROCS, which belongs to the whole process.
var processors sync.Mutex

// Test is [synctest.Test]. Under the race detector the process has one processor meanwhile, and bubbles of parallel tests take turns.
//
// The runtime of Go 1.26 keeps one race context for all timers of a bubble, and a timer that is due fires on whichever thread receives from it. Two threads
// that do so at once corrupt the context, and the process dies in the detector (docs/adr/0037).
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if race {
		processors.Lock()
		defer processors.Unlock()
		before := runtime.GOMAXPROCS(1)
		defer runtime.GOMAXPROCS(before)
	}
	synctest.Test(t, f)
}
