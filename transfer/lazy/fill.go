package lazy

import (
	"cmp"
	"context"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/internal/backoff"
	"loggia/internal/chunkcache"
	"loggia/transfer/chunk"
)

const (
	fillBatch    = 256 // chunks per request, about 6 MiB
	fillRequests = 2
	fillPause    = 250 * time.Millisecond // Fill pauses for this long after a read misses the cache
)

// Pin reserves cache space for the whole disk and keeps its chunks from eviction until the result is closed.
// It reads the whole manifest.
func (d *Disk) Pin(ctx context.Context) (io.Closer, error) {
	return d.cache.Pin(ctx, func(add func(chunk.ID, uint32)) error {
		return d.eachSpan(ctx, func(extents []extent) error {
			for _, e := range extents {
				add(e.ID, e.Length)
			}
			return ctx.Err()
		})
	})
}

// Fill verifies the cached chunks and fetches all others. It pauses while reads wait for the network. After Pin and
// Fill, reads no longer need the source.
func (d *Disk) Fill(ctx context.Context) error {
	group, batchCtx := errgroup.WithContext(ctx)
	group.SetLimit(fillRequests)
	start := func(batch []extent) {
		if batchCtx.Err() == nil {
			group.Go(func() error { return d.fill(batchCtx, batch) })
		}
	}
	var batch []extent
	err := d.eachSpan(batchCtx, func(extents []extent) error {
		for _, e := range extents {
			batch = append(batch, e)
			if len(batch) == fillBatch {
				start(batch)
				batch = nil
			}
		}
		return batchCtx.Err()
	})
	if err == nil && len(batch) > 0 {
		start(batch)
	}
	return cmp.Or(group.Wait(), err, ctx.Err())
}

// yieldToReads waits until no read has missed the cache for fillPause.
func (d *Disk) yieldToReads(ctx context.Context) error {
	for time.Since(*d.lastMiss.Load()) < fillPause {
		if err := backoff.Sleep(ctx, fillPause); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (d *Disk) fill(ctx context.Context, batch []extent) error {
	if err := d.yieldToReads(ctx); err != nil {
		return err
	}
	var missing []extent
	for some := range slices.Chunk(batch, cacheBatch) {
		for i, data := range d.cached(some) {
			if data == nil {
				missing = append(missing, some[i])
			}
		}
	}
	var chunks []chunkcache.Chunk
	for i, result := range d.request(missing, d.backgroundSlots) {
		data, err := result.wait(ctx, missing[i])
		if err != nil {
			return err
		}
		chunks = append(chunks, chunkcache.Chunk{ID: missing[i].ID, Data: data})
	}
	return d.cache.Put(ctx, chunks) // fetch only logs cache write errors, but Fill must return them
}
