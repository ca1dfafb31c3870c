package publish

import (
	"context"
	"fmt"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// Listing knows the chunks of some spans of a disk, so that only those that the node lacks have to be read. It must be
// safe for concurrent use.
type Listing interface {
	// Leaf returns the leaf that chunking the span with p would give, or nil if the span must be chunked.
	Leaf(ctx context.Context, p chunk.Params, span int64) (*manifest.Leaf, error)
}

// listedSpan sends a span from Options.Listing, and reports whether that has it.
func (w *worker) listedSpan(ctx context.Context, span int64) (bool, error) {
	if w.opts.Listing == nil || w.remote == nil {
		return false, nil
	}
	leaf, err := w.opts.Listing.Leaf(ctx, w.opts.Params, span)
	if leaf == nil || err != nil {
		return false, err
	}
	if err := w.sendHeld(ctx); err != nil {
		return false, err
	}

	p := &spanState{span: span, leaf: *leaf}
	_, p.done = w.done[span]
	if !p.done {
		if err := w.packListed(ctx, p); err != nil {
			return false, err
		}
	}
	w.meter.add(Progress{BytesRead: w.shape.SpanLength(span), DataBytes: leaf.Sums().Bytes, AllocatedRead: w.allocated[span]})
	return true, w.finish(ctx, p)
}

// packListed packs the new chunks of a span. Neighbors in one frame are read together, because a read may be a request.
func (w *worker) packListed(ctx context.Context, p *spanState) error {
	at := p.span * w.shape.Span
	unread := 0 // the bytes before at that have their space at the end of the frame
	read := func() error {
		if unread == 0 {
			return nil
		}
		b, start := w.packer.plain[len(w.packer.plain)-unread:], at-int64(unread)
		unread = 0
		if n, err := w.src.ReadAt(b, start); n < len(b) {
			return fmt.Errorf("read %d bytes at %d: %w", len(b), start, err)
		}
		return nil
	}

	for _, e := range p.leaf.Entries {
		var fresh bool
		var err error
		if !e.Hole() {
			fresh, err = w.known.AddNew(e.ID, 0)
		}
		full := fresh && !w.packer.fits(int(e.Length))
		if err == nil && (!fresh || full) {
			err = read()
		}
		if err == nil && full {
			err = w.flush(ctx)
		}
		if err != nil {
			return err
		}
		if fresh {
			unread += len(w.packer.add(chunk.Ref(e)))
		}
		at += int64(e.Length)
	}
	return read()
}
