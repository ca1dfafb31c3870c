package lazy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

// leafBatch is the most leaves in one request, about 1.5 MB. It is small because a read may have to wait for the request.
const leafBatch = 16

// leafRequest is a request for leaves that is in flight.
type leafRequest struct {
	done chan struct{}
	err  error
}

// chunkRun is consecutive chunks of one span.
type chunkRun struct {
	first   int // the number of the first in the disk
	extents []extent
}

// within returns the part of a span's extents that overlaps [start, end).
func within(s span, extents []extent, start, end int64) chunkRun {
	skipped := sort.Search(len(extents), func(i int) bool { return extents[i].end() > start })
	rest := extents[skipped:]
	return chunkRun{s.first + skipped, rest[:sort.Search(len(rest), func(i int) bool { return rest[i].at >= end })]}
}

// localChunks returns the chunks that overlap [start, end). It reports false if that needs a leaf from the source.
func (d *Disk) localChunks(start, end int64) (runs []chunkRun, ok bool) {
	for _, s := range d.outline.overlapping(start, end) {
		extents, err := d.localExtents(s)
		if err != nil {
			return nil, false
		}
		d.noteLeafUse(s)
		runs = append(runs, within(s, extents, start, end))
	}
	return runs, true
}

// chunks returns the chunks that overlap [start, end), and fetches the leaves that list them.
func (d *Disk) chunks(ctx context.Context, start, end int64) (runs []chunkRun, _ error) {
	spans := d.outline.overlapping(start, end)
	for i, s := range spans {
		extents, err := d.extentsOf(ctx, s, spans[i+1:])
		if err != nil {
			return nil, err
		}
		runs = append(runs, within(s, extents, start, end))
	}
	return runs, nil
}

// extentsOf returns the chunks of a span. If it must fetch the leaf, the same request also asks for the first of those
// that the caller needs next.
func (d *Disk) extentsOf(ctx context.Context, s span, next []span) ([]extent, error) {
	for requested := false; ; {
		extents, err := d.localExtents(s)
		switch {
		case err == nil:
			return extents, nil
		case !errors.Is(err, errNotStored):
			return nil, fmt.Errorf("%w: %w", pull.ErrVerification, err)
		case requested:
			return nil, fmt.Errorf("the manifest's file in %s is corrupt; check that file system", d.leaves.dir)
		}

		var request *leafRequest
		request, requested = d.requestLeaves(s, next)
		select {
		case <-request.done:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		// The request of another caller may have failed for another leaf, or just after this one has joined it.
		if requested && request.err != nil && !d.leaves.has(s.ID) {
			return nil, fmt.Errorf("read the manifest: %w", request.err)
		}
	}
}

// requestLeaves returns the request that fetches the leaf of s, and reports whether it had to start it.
func (d *Disk) requestLeaves(s span, next []span) (*leafRequest, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if request := d.leafRequests[s.Span]; request != nil {
		return request, false
	}
	request := &leafRequest{done: make(chan struct{})}
	if d.leaves.has(s.ID) { // it has just arrived
		close(request.done)
		return request, true
	}

	wanted := []span{s}
	d.leafRequests[s.Span] = request
	for _, other := range next {
		if len(wanted) == leafBatch {
			break
		}
		if d.leafRequests[other.Span] == nil && !d.leaves.has(other.ID) {
			wanted = append(wanted, other)
			d.leafRequests[other.Span] = request
		}
	}
	d.fetches.Go(func() {
		request.err = d.fetchLeaves(wanted)
		d.mu.Lock()
		for _, s := range wanted {
			delete(d.leafRequests, s.Span)
		}
		close(request.done)
		d.mu.Unlock()
		d.cacheLeaves(wanted...)
	})
	return request, true
}

func (d *Disk) fetchLeaves(wanted []span) error {
	d.leafSlots <- struct{}{}
	defer func() { <-d.leafSlots }()
	wanted = slices.DeleteFunc(slices.Clone(wanted), d.loadLeaf)
	if len(wanted) == 0 { // they were cached
		return nil
	}
	refs := make([]manifest.SpanRef, len(wanted))
	for i, s := range wanted {
		refs[i] = s.SpanRef
	}
	return pull.FetchLeaves(d.ctx, d.source, refs, d.leaves.put)
}

func (d *Disk) hasLeaves(spans []span) bool {
	return !slices.ContainsFunc(spans, func(s span) bool { return !d.leaves.has(s.ID) })
}

// eachSpan calls fn with the chunks of every span, in order.
func (d *Disk) eachSpan(ctx context.Context, fn func([]extent) error) error {
	spans := d.outline.spans
	for i, s := range spans {
		extents, err := d.extentsOf(ctx, s, spans[i+1:])
		if err == nil {
			err = fn(extents)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
