package repository

import (
	"context"

	"golang.org/x/sync/errgroup"

	"loggia/transfer/index"
)

// LoadFrames is like ReadFrames, but allocates each frame separately and outside the pool, so that fn can keep it in a
// cache. Every frame is verified. Calls of fn may overlap.
func (r *Repository) LoadFrames(ctx context.Context, locs []index.Location, fn func(index.Location, []byte)) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readAhead)
	for _, neighbors := range coalesce(locs, maxReadBuffer) {
		g.Go(func() error {
			request := &rangeReader{r: r, end: neighbors.end()}
			defer request.stop()
			for _, loc := range neighbors {
				stored := make([]byte, loc.FrameStored)
				if err := request.fill(ctx, fetched{frames: frameGroup{loc}, buf: stored}); err != nil {
					return err
				}
				if err := r.checkFrame(loc, stored); err != nil {
					return err
				}
				fn(loc, stored)
			}
			return nil
		})
	}
	return g.Wait()
}
