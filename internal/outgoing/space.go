package outgoing

import (
	"fmt"

	"loggia/internal/hostfs"
)

const maxReserve = 1 << 30

// spaceOf is replaced in tests.
var spaceOf = hostfs.SpaceOf

// Room returns the bytes that a download may use in dir: half of the free space, because the directory is shared.
func Room(dir string) (int64, error) {
	space, err := spaceOf(dir)
	if err != nil {
		return 0, fmt.Errorf("free space of %s: %w", dir, err)
	}
	return space.Free / 2, nil
}

// Reserve returns the free bytes at which work that began with the given Room must stop. Two imports that each took their
// half would otherwise fill the disk.
func Reserve(room int64) int64 { return min(room/2, maxReserve) }

// requireFree returns ErrNoRoom if dir has fewer than n free bytes.
func requireFree(dir string, n int64) error {
	space, err := spaceOf(dir)
	if err == nil && space.Free < n {
		return fmt.Errorf("%w: %d bytes are left, and %d must stay free", ErrNoRoom, space.Free, n)
	}
	return err
}

// spaceGuard is a writer that discards its input, and checks the free space once for each block of it.
type spaceGuard struct {
	dir       string
	keepFree  int64
	unchecked int
}

func (g *spaceGuard) Write(p []byte) (int, error) {
	g.unchecked += len(p)
	if g.unchecked < blockSize {
		return len(p), nil
	}
	g.unchecked = 0
	return len(p), requireFree(g.dir, g.keepFree)
}
