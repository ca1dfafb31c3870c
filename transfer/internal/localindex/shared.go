package localindex

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"

	"loggia/internal/diskspace"
	"loggia/internal/hostfs"
)

// maxOpenFiles limits the segment files that the indexes of a process keep open.
const maxOpenFiles = 128

// ErrNoSpace means that a file would take space that is reserved for others.
var ErrNoSpace = errors.New("the disk of the index cache is nearly full")

// Shared holds the limits that the indexes of a process share. It is safe for concurrent use.
type Shared struct {
	SpaceOf func(dir string) (hostfs.Space, error) // tests replace it before the first use

	meter    *diskspace.Meter
	policy   policy
	reserve  int64
	building chan struct{} // held while a run is sorted in memory

	mu       sync.Mutex
	maxOpen  int
	open     []*segment // those that have an open file, in the order in which they are considered for closing
	promised int64      // bytes of the files that are being written
}

// NewShared returns limits under which the indexes leave reserve bytes of their file system free, but at most 5% of it.
// With alwaysRuns, they cover every segment with a run. meter may be nil.
func NewShared(meter *diskspace.Meter, reserve int64, alwaysRuns bool) *Shared {
	h := &Shared{policy: defaultPolicy, reserve: reserve, building: make(chan struct{}, 1), maxOpen: maxOpenFiles}
	h.meter, h.SpaceOf = meter, meter.Available
	if alwaysRuns {
		h.policy.maxLarge, h.policy.maxSmall = 0, 0
	}
	return h
}

// Allocate returns ErrNoSpace unless dir has room for n more bytes. Call done when they are written. With useReserve,
// they may take all but a sixteenth of the reserve.
func (h *Shared) Allocate(dir string, n int64, useReserve bool) (done func(), err error) {
	if h.reserve == 0 {
		return func() {}, nil
	}
	space, unknown := h.SpaceOf(dir)
	reserve := h.reserveOf(space)
	if useReserve {
		reserve /= 16
	}
	h.mu.Lock()
	if unknown == nil && space.Free-h.promised-n < reserve {
		defer h.mu.Unlock()
		return nil, fmt.Errorf("%w: it needs %d MiB more, and leaves %d of the %d MiB that are free to other files",
			ErrNoSpace, (h.promised+n)>>20+1, reserve>>20, space.Free>>20)
	}
	h.promised += n
	h.mu.Unlock()

	written := h.meter.MakeRoom(dir, n)
	return func() {
		written()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.promised -= n
	}, nil
}

func (h *Shared) reserveOf(space hostfs.Space) int64 { return min(h.reserve, space.Total/20) }

// Room returns how many more bytes Allocate would grant in dir without the reserve. known is false if there is no limit.
func (h *Shared) Room(dir string) (n int64, known bool) {
	space, err := h.SpaceOf(dir)
	if err != nil || h.reserve == 0 {
		return 0, false
	}
	return max(0, space.Free-h.reserveOf(space)), true
}

// setFile replaces the open file of a segment with f, which may be nil. At the limit, it closes a file that has not been
// read lately. A read of a closed file fails with os.ErrClosed, and segment.ReadAt then opens it again.
func (h *Shared) setFile(s *segment, f *os.File) {
	for _, old := range h.swapFile(s, f) {
		_ = old.Close() // it was only read
	}
}

func (h *Shared) swapFile(s *segment, f *os.File) (unused []*os.File) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if old := s.file.Swap(nil); old != nil {
		unused = append(unused, old)
		h.open = slices.DeleteFunc(h.open, func(o *segment) bool { return o == s })
	}
	if f == nil {
		return unused
	}
	if s.users.Load() == 0 {
		return append(unused, f)
	}
	for spared := 0; len(h.open) >= h.maxOpen; spared++ {
		oldest := h.open[0]
		h.open = h.open[1:]
		if oldest.read.Swap(false) && spared < h.maxOpen {
			h.open = append(h.open, oldest)
		} else {
			unused = append(unused, oldest.file.Swap(nil))
		}
	}
	s.file.Store(f)
	h.open = append(h.open, s)
	return unused
}
