package lazy

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// A read of a chunk that Prefetch has requested waits for that request, so the requests are small. A boot loader
// reads tens of MB at once, while the connections are new and their windows small, so there are many. Together they must
// reach well beyond maxReadAhead, or read-ahead takes the next chunks and fetches them over a single connection.
const (
	prefetchBatch    = 64 // chunks per request, about 1.5 MiB
	prefetchRequests = 8
)

// Prefetch fetches the uncached chunks of a hint in order. It stops at 50% of the cache's size, so that they do not
// evict each other. While a read waits for a request of its own, Prefetch has only one request in flight. It stops at
// the first error, which does not affect reads.
func (d *Disk) Prefetch(ctx context.Context, hint []byte) error {
	order, err := decodeHint(hint, len(d.extents))
	if err != nil {
		return err
	}

	budget := min(maxHintData, d.cacheSize/2)
	for i, n := range order {
		budget -= int64(d.extents[n].Length)
		if budget < 0 {
			order = order[:i]
			break
		}
	}

	var requests []func() error // each waits for one request; oldest first
	for failures := d.cacheFailures.Load(); len(order) > 0 || len(requests) > 0; {
		limit := prefetchRequests
		if len(d.demandSlots) > 0 {
			limit = 1
		}
		if len(order) == 0 || len(requests) >= limit {
			if err := cmp.Or(requests[0](), ctx.Err()); err != nil {
				return err
			}
			requests = requests[1:]
			continue
		}

		if d.cacheFailures.Load() != failures {
			return errors.New("the cache is full or cannot be written")
		}

		var batch []extent
		for ; len(order) > 0 && len(batch) < prefetchBatch; order = order[1:] {
			if e := d.extents[order[0]]; !d.cache.Has(e.ID) {
				batch = append(batch, e)
			}
		}
		slices.SortFunc(batch, func(a, b extent) int { return cmp.Compare(a.at, b.at) }) // names each span once

		results := d.request(batch, d.backgroundSlots)
		requests = append(requests, func() error {
			for i, result := range results {
				if _, err := result.wait(ctx, batch[i]); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return nil
}
