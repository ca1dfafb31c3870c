package pull

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"loggia/diskformat"
	"loggia/transfer/manifest"
)

// idsInMemory is how many entries each id set keeps in memory before it spills to disk.
const idsInMemory = 256 << 10

type span struct {
	number int64
	leaf   *manifest.Leaf
}

// pipeline reads the leaves, reuses local chunks and fetches the rest. If a stage fails, it calls cancel to abort the
// manifest stream.
func (p *puller) pipeline(ctx context.Context, cancel func(), nodes manifest.Getter) error {
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, cancel)()
	spans := make(chan span, p.o.Workers)
	missing := make(chan *job)
	jobs := make(chan *job)
	g.Go(func() error {
		defer close(spans)
		return classify(p.readLeaves(ctx, nodes, spans))
	})
	local, lctx := errgroup.WithContext(ctx)
	for range p.o.Workers {
		local.Go(func() error { return p.resolveLocally(lctx, spans, missing) })
	}
	g.Go(func() error {
		defer close(missing)
		return local.Wait()
	})
	g.Go(func() error {
		defer close(jobs)
		return mergeJobs(ctx, missing, jobs)
	})
	g.Go(func() error { return p.fetchJobs(ctx, g, jobs) })
	return g.Wait()
}

// readLeaves sends the leaves to spans, and writes holes for the spans that have no leaf.
func (p *puller) readLeaves(ctx context.Context, nodes manifest.Getter, spans chan<- span) error {
	size := p.root.Shape().Span
	next := int64(0)
	err := manifest.Walk(ctx, nodes, p.root, func(n int64, leaf *manifest.Leaf) error {
		if err := p.out.hole(next, n*size-next); err != nil {
			return err
		}
		next = min((n+1)*size, p.root.Length)
		if err := p.addTo(p.out.layout, span{n, leaf}); err != nil {
			return err
		}
		select {
		case spans <- span{n, leaf}:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	if err != nil {
		return err
	}
	if t, ok := nodes.(tree); ok {
		if err := t.end(); err != nil {
			return err
		}
	}
	return p.out.hole(next, p.root.Length-next)
}

// errInPlace is returned for a block device, which is written in place and therefore only as a raw disk.
var errInPlace = fmt.Errorf("%w: a block device supports only the raw format", ErrOutput)

// errLayoutAndRepack is returned if both Options.Layout and Options.Repack are set.
var errLayoutAndRepack = errors.New("a pull has a layout or repacks, not both")

// layout returns the requested output layout, or nil for a raw disk.
func (p *puller) layout() (diskformat.Layout, error) {
	if p.o.Layout == nil {
		return nil, nil
	}
	if p.o.Repack != nil {
		return nil, errLayoutAndRepack
	}
	l, err := p.o.Layout(p.root.Length)
	if err != nil {
		return nil, err
	}
	if span := p.root.Shape().Span; span%l.Unit() != 0 {
		return nil, fmt.Errorf("%s: its blocks of %d bytes do not divide the disk's spans of %d", l.Name(), l.Unit(), span)
	}
	return l, nil
}

// addTo registers a span's data with a layout, which may be nil. All data of a layout unit is registered before any of it
// is written.
func (p *puller) addTo(layout diskformat.Layout, s span) error {
	if layout == nil {
		return nil
	}
	at := s.number * p.root.Shape().Span
	for _, e := range s.leaf.Entries {
		if !e.Hole() {
			if err := layout.Add(at, int64(e.Length)); err != nil {
				return err
			}
		}
		at += int64(e.Length)
	}
	return nil
}
