package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/transfer/pull"
	"loggia/transfer/wire"
)

// Outline implements lazy.Source. It counts as the start of a download.
func (d *Disk) Outline(ctx context.Context, maxChunks int64, read func(pull.NodeReader) error) error {
	return d.readTreePart(ctx, url.Values{v1.OutlineAboveParam: {strconv.FormatInt(maxChunks, 10)}}, !d.uncounted, read)
}

// Leaves implements lazy.Source, for at most v1.MaxTreeSpans spans.
func (d *Disk) Leaves(ctx context.Context, spans []int64, read func(pull.NodeReader) error) error {
	numbers := make([]string, len(spans))
	for i, span := range spans {
		numbers[i] = strconv.FormatInt(span, 10)
	}
	return d.readTreePart(ctx, url.Values{v1.SpansParam: {strings.Join(numbers, ",")}}, false, read)
}

// readTreePart calls read with each response, until one has arrived in full. Unlike Tree, it does not resume.
func (d *Disk) readTreePart(ctx context.Context, query url.Values, counted bool, read func(pull.NodeReader) error) error {
	progress := time.Now()
	furthest := 0
	return d.retrySince(ctx, &progress, func(node int64) error {
		header := d.hints()
		if !counted {
			header[v1.UncountedHeader] = "1"
		}
		body, err := d.c.stream(ctx, node, call{method: get, path: d.path + "/tree", query: query, header: header})
		if err != nil {
			return err
		}
		counted = false
		d.noteFallback(ctx, node)
		buf := d.buffer()
		defer d.buffers.Put(buf)
		part := &treePart{Closer: body, in: wire.NewReader(body, *buf)}
		defer part.Close()
		part.in.Grow = func(n int) ([]byte, error) { return make([]byte, n), nil } // n is at most wire.MaxRecord

		err = read(part)
		if part.given > furthest {
			furthest = part.given
			progress = time.Now()
		}
		return err
	})
}

// treePart reads the tree nodes of one response.
type treePart struct {
	io.Closer
	in    *wire.Reader
	given int
}

// Next implements pull.NodeReader.
func (t *treePart) Next() ([]byte, error) {
	rec, err := t.in.Next()
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, wire.ErrLimit):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w: %w", errRead, err)
	case rec.Kind != wire.KindNode:
		return nil, fmt.Errorf("unexpected %s record in a manifest stream", rec.Kind)
	}
	t.given++
	return rec.Data, nil
}
