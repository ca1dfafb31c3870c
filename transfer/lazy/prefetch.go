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
	runs, err := decodeHint(hint, int(d.outline.root.Chunks))
	if err != nil {
		return err
	}
	order := d.newHintReader(runs, min(maxHintData, d.cacheSize/2))

	var requests []func() error // each waits for one request; oldest first
	for failures := d.cacheFailures.Load(); !order.done() || len(requests) > 0; {
		limit := prefetchRequests
		if len(d.demandSlots) > 0 {
			limit = 1
		}
		if order.done() || len(requests) >= limit {
			if err := cmp.Or(requests[0](), ctx.Err()); err != nil {
				return err
			}
			requests = requests[1:]
			continue
		}

		if d.cacheFailures.Load() != failures {
			return errors.New("the cache is full or cannot be written")
		}

		batch, err := order.nextUncached(ctx)
		if err != nil {
			return err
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

// hintReader finds the chunks of a hint, and fetches the leaves that list them as it gets there.
type hintReader struct {
	disk   *Disk
	runs   []run  // that are left; each lies in one span
	spans  []span // of each run
	budget int64  // guest bytes that are left
}

func (d *Disk) newHintReader(runs []run, budget int64) *hintReader {
	h := &hintReader{disk: d, budget: budget}
	for _, r := range runs {
		for _, s := range d.outline.holding(r) {
			first := max(r.first, s.first)
			h.runs = append(h.runs, run{first, min(r.end(), s.first+int(s.Count)) - first})
			h.spans = append(h.spans, s)
		}
	}
	return h
}

func (h *hintReader) done() bool { return len(h.runs) == 0 }

// nextUncached returns the chunks for one request.
func (h *hintReader) nextUncached(ctx context.Context) (batch []extent, _ error) {
	for !h.done() && len(batch) < prefetchBatch {
		extents, err := h.disk.extentsOf(ctx, h.spans[0], h.spans[1:])
		if err != nil {
			return nil, err
		}
		r := &h.runs[0]
		e := extents[r.first-h.spans[0].first]
		h.budget -= int64(e.Length)
		if h.budget < 0 {
			h.runs = nil
			break
		}
		if !h.disk.cache.Has(e.ID) {
			batch = append(batch, e)
		}
		*r = run{r.first + 1, r.count - 1}
		if r.count == 0 {
			h.runs, h.spans = h.runs[1:], h.spans[1:]
		}
	}
	return batch, nil
}
