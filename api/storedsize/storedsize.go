// Package storedsize tells a node how much space a disk takes in a store, so that its upload can leave a full one.
// Measuring reads the whole disk, so an uploader does it only on request.
package storedsize

import (
	"context"
	"errors"

	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
)

const (
	// Header carries the result of Measure in the request that resumes an upload.
	Header = "Loggia-Stored-Size"
	// Target is the target of the LimitExceeded error by which a node requests the size.
	Target = "storedSize"

	// chunkOverhead allows for a chunk's entries in a pack's directory, the index and the frame table.
	chunkOverhead = 160
)

// Requested reports whether an upload that has failed with err may continue once its size is known.
func Requested(err error) bool {
	var g *gallery.Error
	return errors.As(err, &g) && g.Kind == gallery.ErrLimit && g.Field == Target
}

// Measure compresses a disk as an upload with the options o does, and returns the bytes that it takes in an empty store.
// They are at least 1.
func Measure(ctx context.Context, disk publish.Source, o publish.Options) (int64, error) {
	o.SHA256 = false
	o.Nodes = nil
	o.Progress = nil
	o.Link = nil
	result, err := publish.Run(ctx, emptyStore{}, disk, o)
	if err != nil {
		return 0, err
	}
	return max(1, result.SentWire+result.SentChunks*chunkOverhead), nil
}

// emptyStore is an upload that has no data, and discards what it receives.
type emptyStore struct{}

func (emptyStore) Known(context.Context, func(chunk.ID) error) error { return nil }

func (emptyStore) Spans(context.Context, func(manifest.SpanRef) error) error { return nil }

func (emptyStore) Send(context.Context, int, []byte) error { return nil }
