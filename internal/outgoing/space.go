package outgoing

import (
	"fmt"
	"os"

	"loggia/internal/diskspace"
)

const maxReserve = 1 << 30

// spaceOf is replaced in tests.
var spaceOf = (*diskspace.Meter).Available

// Scratch is a directory for temporary files.
type Scratch struct {
	Dir   string
	Space *diskspace.Meter // may be nil
}

// Room returns the bytes that a download may use: half of the available space, because the directory is shared.
func (s Scratch) Room() (int64, error) {
	space, err := spaceOf(s.Space, s.Dir)
	if err != nil {
		return 0, fmt.Errorf("free space of %s: %w", s.Dir, err)
	}
	return space.Free / 2, nil
}

// Reserve returns the free bytes at which work that began with the given Room must stop. Two imports that each took their
// half would otherwise fill the disk.
func Reserve(room int64) int64 { return min(room/2, maxReserve) }

// requireFree returns ErrNoRoom if fewer than n bytes are available.
func (s Scratch) requireFree(n int64) error {
	space, err := spaceOf(s.Space, s.Dir)
	if err == nil && space.Free < n {
		return fmt.Errorf("%w: %d bytes are left, and %d must stay free", ErrNoRoom, space.Free, n)
	}
	return err
}

// spaceGuard writes to a file in the scratch directory, and checks the free space once for each block.
type spaceGuard struct {
	file      *os.File
	scratch   Scratch
	keepFree  int64
	unchecked int
}

func (g *spaceGuard) Write(p []byte) (int, error) {
	g.unchecked += len(p)
	if g.unchecked >= blockSize {
		g.unchecked = 0
		if err := g.scratch.requireFree(g.keepFree); err != nil {
			return 0, err
		}
	}
	defer g.scratch.Space.MakeRoom(g.scratch.Dir, int64(len(p)))()
	return g.file.Write(p)
}
