package replicate

import (
	"context"
	"fmt"
)

// MissingBytes estimates how many stored bytes of data Run would add to the target. It downloads only the disk's trees,
// and adds them to the target, where a later Run finds them. It reports no progress and shares no pieces.
func MissingBytes(ctx context.Context, target Target, o Options) (bytes int64, _ error) {
	o.Progress = nil
	o.Share = nil
	r, end, err := begin(ctx, target, o)
	if err != nil {
		return 0, err
	}
	defer end()
	p, err := newPlan(o.TempDir)
	if err != nil {
		return 0, err
	}
	defer p.close()

	r.sourceSet.refresh(o.Sources)
	found := make(chan []*piece)
	go func() {
		defer close(found)
		err = r.diff(ctx, p, found)
	}()
	for pieces := range found {
		for _, piece := range pieces {
			bytes += piece.stored
			p.drop(piece)
		}
	}
	if err != nil {
		return 0, fmt.Errorf("compare manifests: %w", err)
	}
	return bytes, nil
}
