package status

import (
	"context"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Describer collects the running transfers once, and returns a function that describes any version of v.
func (b *Board) Describer(ctx context.Context, v *state.View) func(*gallery.ImageVersion) v1.VersionStatus {
	live := b.o.Transfers.live(ctx, v)
	return func(row *gallery.ImageVersion) v1.VersionStatus { return b.version(v, row, live) }
}
