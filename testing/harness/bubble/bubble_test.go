package bubble

import (
	"runtime"
	"sync"
	"testing"
	"time"
)

// With plain synctest.Test, the race detector and two CPUs, this test crashes the process.
func TestSimultaneousTimers(t *testing.T) {
	Test(t, func(*testing.T) {
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				for range 200 {
					for range 100 {
						<-time.After(0) // fires on this thread
					}
					fired := make(chan struct{})
					time.AfterFunc(time.Second, func() { close(fired) }) // makes the detector read the context's stack
					<-fired
				}
			})
		}
		all.Wait()
	})
}

func TestRestoresGOMAXPROCS(t *testing.T) {
	want := runtime.GOMAXPROCS(0)
	t.Cleanup(func() {
		if got := runtime.GOMAXPROCS(0); got != want {
			t.Errorf("%d processors after the bubbles, %d before", got, want)
		}
	})
	for range 8 {
		t.Run("parallel", func(t *testing.T) {
			t.Parallel()
			Test(t, func(*testing.T) { <-time.After(time.Hour) })
		})
	}
}
