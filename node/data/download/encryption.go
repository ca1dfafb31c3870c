package download

import (
	"context"

	"loggia/api/chunks"
	"loggia/gallery"
	"loggia/transfer/frame"
	"loggia/transfer/serve"
)

// readable returns the replicas of a disk. It fails for an unavailable key, so that readers learn of it before they
// send response headers.
func (r *Reader) readable(ctx context.Context, disk *gallery.Disk, hints chunks.Hints) (*replicaSet, error) {
	set, err := r.replicas(disk, hints)
	if err == nil {
		_, err = r.o.Repos.DataKey(ctx, disk.Domain)
	}
	return set, err
}

// forPeers returns the options for sending to another node, which stores encrypted frames unchanged.
func (r *Reader) forPeers() serve.Options {
	o := r.o.Serve
	o.KeepSealed = true
	return o
}

// DataKey implements repository.KeySource.
func (s *Seed) DataKey(ctx context.Context) (*frame.Key, error) { return serve.DataKey(ctx, s.Holding) }
