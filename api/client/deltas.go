package client

import (
	"context"

	"loggia/api/v1"
	"loggia/transfer/chunk"
	"loggia/transfer/pull"
)

// FetchDeltas implements pull.DeltaSource. A node that cannot make deltas sends frames.
func (d *Disk) FetchDeltas(ctx context.Context, seed chunk.ID, want []pull.Want, fn func(stored []byte, refs []chunk.Ref) error) error {
	return d.fetchAll(ctx, want, map[string]string{v1.UncheckedHeader: "1", v1.SeedHeader: seed.String()}, fn)
}
