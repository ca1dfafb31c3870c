package replicate

import (
	"context"
	"errors"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Measure compares a disk with a repository and writes nothing, so it needs no lease. It calls o.Missing as Run would,
// and returns what Run would pass to o.Compared. The downloaded nodes can be passed to Run or Measure even after an error.
func Measure(ctx context.Context, view *repository.View, o Options) (nodes *Peeked, whole bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	o.Compared = func(all bool) {
		whole = all
		if !all {
			cancel(errEnough)
		}
	}
	nodes = &Peeked{disk: o.Disk}
	_, err = MissingBytes(ctx, readOnlyTarget{nodes, view}, o)
	if errors.Is(context.Cause(ctx), errEnough) {
		err = nil
	}
	return nodes, whole, err
}

var errEnough = errors.New("enough of the disk has been compared")

// readOnlyTarget reads a repository, and keeps added nodes in memory for as long as they fit.
type readOnlyTarget struct {
	*Peeked
	view *repository.View
}

func (t readOnlyTarget) Missing(ids []chunk.ID) ([]chunk.ID, error) { return t.view.Missing(ids) }

func (t readOnlyTarget) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	return t.view.Node(ctx, id)
}

func (t readOnlyTarget) Add(ctx context.Context, kind pack.Kind, lane uint64,
	stored []byte, id digest.Digest, plain uint32, refs []chunk.Ref) error {
	_ = t.Peeked.Add(ctx, kind, lane, stored, id, plain, refs) // Run downloads what does not fit
	return nil
}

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
			bytes += piece.space
			p.drop(piece)
		}
	}
	if err != nil {
		return 0, fmt.Errorf("compare manifests: %w", err)
	}
	return bytes, nil
}
