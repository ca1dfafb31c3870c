package repository

import (
	"context"
	"errors"
	"fmt"
	"time"

	"loggia/blobstore"
	"loggia/transfer/index"
)

// Link returns a presigned URL for exactly n bytes of a pack, starting at the frame of loc. Anyone who has the URL can
// read those bytes until life has elapsed. It returns errors.ErrUnsupported if the store cannot presign URLs.
func (r *Repository) Link(ctx context.Context, loc index.Location, n int64, life time.Duration) (blobstore.Link, error) {
	l, ok := blobstore.LinkerOf(r.Store)
	if !ok {
		return blobstore.Link{}, fmt.Errorf("presign pack URL: %w", errors.ErrUnsupported)
	}
	return l.Link(ctx, r.packKey(loc), loc.FrameOffset, n, life)
}
