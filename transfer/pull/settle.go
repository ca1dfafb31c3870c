package pull

import (
	"os"
	"sync"

	"loggia/internal/hostfs"
)

// settleSize is how many bytes are written before the disk is made to keep them. Left to itself the kernel holds them back until the
// Sync at the end, and the disk rests as long as the processors work.
const settleSize = 32 << 20

// settler makes a file durable while it is written, so that little is left to wait for at the end. It is safe for use by many goroutines.
type settler struct {
	off  bool // nothing is made durable
	work sync.WaitGroup

	mu    sync.Mutex // of what follows
	fresh int64      // bytes that were written since the last Sync began
	busy  bool       // a Sync is under way
	err   error      // of the first that failed: no later one would tell it
}

// wrote says that so many bytes of the file were written.
func (s *settler) wrote(f *os.File, n int) {
	if s.off {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fresh += int64(n)
	if s.fresh < settleSize || s.busy {
		return
	}
	s.fresh, s.busy = 0, true
	s.work.Go(func() { s.settle(f) })
}

func (s *settler) settle(f *os.File) {
	err := hostfs.Sync(f)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
	}
	s.busy = false
}

// end makes all of the file durable. Nothing is written meanwhile or later.
func (s *settler) end(f *os.File) error {
	if s.off {
		return nil
	}
	s.work.Wait()
	err := hostfs.Sync(f)
	if s.err != nil {
		return s.err
	}
	return err
}
