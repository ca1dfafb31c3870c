package serve

import (
	"context"

	"loggia/transfer/chunk"
	"loggia/transfer/repository"
)

// Local is a replication source that reads a repository on the same node, without the network.
type Local struct {
	View    *repository.View
	Options Options
	Label   string // display name
}

// Name implements replicate.Single.
func (l Local) Name() string { return l.Label }

// Fetch implements replicate.Single. Calls of fn do not overlap.
func (l Local) Fetch(ctx context.Context, want []chunk.ID, fn func(stored []byte, refs []chunk.Ref) error) (missing []chunk.ID, err error) {
	l.Options.KeepSealed = true
	return Frames(ctx, l.View, want, l.Options, frameFunc(fn))
}

type frameFunc func(stored []byte, refs []chunk.Ref) error

func (h frameFunc) Frame(refs []chunk.Ref, stored []byte) error { return h(stored, refs) }

// Missing does nothing, because Frames also returns the ids.
func (h frameFunc) Missing([]chunk.ID) error { return nil }
