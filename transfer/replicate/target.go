package replicate

import (
	"context"

	"loggia/transfer/chunk"
	"loggia/transfer/repository"
)

// NewTarget returns a Target for a repository's live view and the lease's writer.
func NewTarget(view *repository.View, w *repository.Writer) Target { return &repositoryTarget{w, view} }

type repositoryTarget struct {
	*repository.Writer // Add, Hasten
	view               *repository.View
}

// Missing implements Target. It checks the view first, which needs none of the writer's locks.
func (o *repositoryTarget) Missing(ids []chunk.ID) ([]chunk.ID, error) {
	ids, err := o.view.Missing(ids)
	if err != nil {
		return nil, err
	}
	missing := ids[:0]
	for _, id := range ids {
		own, err := o.HasOwn(id)
		if err != nil {
			return nil, err
		}
		if !own {
			missing = append(missing, id)
		}
	}
	return missing, nil
}

// Node implements Target.
func (o *repositoryTarget) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	ok, err := o.view.Has(id)
	if err != nil {
		return nil, err
	}
	if ok {
		return o.view.Node(ctx, id)
	}
	return o.Writer.Node(ctx, id)
}
