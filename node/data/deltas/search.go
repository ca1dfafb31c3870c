package deltas

import (
	"cmp"
	"context"
	"time"

	"loggia/internal/deltapolicy"
	"loggia/transfer/delta"
)

const (
	// planTimeout limits the reading of manifests beyond a window. It leaves most of computeTimeout for the window alone.
	planTimeout = 8 * time.Second

	// In mode auto, the search beyond the replaced chunks may take minSearchTime, and searchTimePerChunk for each new chunk.
	// That is about what a delta saves at 20 Mbit/s.
	minSearchTime      = 2 * time.Second
	searchTimePerChunk = 2 * time.Millisecond
	// A store is distant if no step was faster than distantStep. Reading the base for each delta would then take longer
	// than sending a frame.
	distantStep = 180 * time.Millisecond
)

// newIndex starts an index of the whole base, or of the window alone if the rest is slow to read or damaged.
func (s *sending) newIndex(ctx context.Context, window delta.Window) (*delta.Index, error) {
	limited, cancel := context.WithTimeout(ctx, planTimeout)
	defer cancel()
	index, err := delta.NewIndex(limited, s.base, s.disk, window)
	if err != nil && ctx.Err() == nil {
		return delta.NewNarrowIndex(ctx, s.base, s.disk, window)
	}
	return index, err
}

// searchClock ends the search of a base when it costs more time than it can save.
type searchClock struct {
	fastest time.Duration // of all steps; 0 before the first
	spent   time.Duration // on the search
}

// step extends an index, and finishes it early if the search is too slow or meets damage.
func (c *searchClock) step(ctx context.Context, index *delta.Index, base delta.Reader, mode string) error {
	wasSearching, _ := index.Searching()
	began := time.Now()
	err := index.Step(ctx, base)
	if err != nil && (!wasSearching || ctx.Err() != nil) {
		return err
	}
	took := max(time.Since(began), 1)
	c.fastest = min(cmp.Or(c.fastest, took), took)
	if wasSearching {
		c.spent += took
	}

	searching, newChunks := index.Searching()
	slow := c.fastest > distantStep || c.spent > minSearchTime+time.Duration(newChunks)*searchTimePerChunk
	if giveUp := err != nil || slow && mode != deltapolicy.Always; searching && giveUp {
		index.Finish()
	}
	return nil
}
