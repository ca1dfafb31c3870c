package pull

import (
	"os"
	"sync"

	"loggia/internal/hostfs"
)

// syncInterval is the number of bytes written between background syncs. Without them, the kernel would buffer
// everything until the final sync, and the disk would be idle while the CPUs work.
const syncInterval = 32 << 20

// syncer syncs a file in the background while it is written, so that the final sync is short. It is safe for concurrent
// use.
type syncer struct {
	off  bool // disables all syncing
	work sync.WaitGroup

	mu    sync.Mutex // guards the fields below
	fresh int64      // bytes that were written since the last Sync began
	busy  bool       // a Sync is running
	err   error      // first Sync error; later Syncs would not report it again
}

// wrote counts n written bytes and starts a background sync if one is due.
func (s *syncer) wrote(f *os.File, n int) {
	if s.off {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fresh += int64(n)
	if s.fresh < syncInterval || s.busy {
		return
	}
	s.fresh = 0
	s.busy = true
	s.work.Go(func() { s.syncOnce(f) })
}

func (s *syncer) syncOnce(f *os.File) {
	err := hostfs.Sync(f)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
	}
	s.busy = false
}

// end syncs the whole file. There must be no concurrent or later writes.
func (s *syncer) end(f *os.File) error {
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
