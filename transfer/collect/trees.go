package collect

import (
	"context"
	"errors"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/internal/verified"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// NodeSource reads tree nodes from the other repositories of a domain.
type NodeSource interface {
	// Node returns a verified node of a disk's trees. The error is repository.ErrMissing only if every store that may have
	// the node has answered, and none has it intact.
	Node(ctx context.Context, d Disk, id chunk.ID) ([]byte, error)
}

// trees supplies the nodes for one mark phase.
type trees struct {
	run  *Run
	view *repository.View
}

// local returns a reader of the nodes that this repository has.
func (t trees) local(Disk) manifest.Getter { return t.view }

// of returns a reader of a disk's nodes, wherever they are intact.
func (t trees) of(d Disk) manifest.Getter {
	if t.run.Elsewhere == nil {
		return t.view
	}
	return verified.Nodes{Getter: diskNodes{t, d}}
}

type diskNodes struct {
	trees
	disk Disk
}

// Node implements manifest.Getter. Its error is repository.Unreadable only if the node is intact nowhere.
func (n diskNodes) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	node, fault := n.view.Node(ctx, id)
	if !n.view.ObjectFault(ctx, fault) {
		return node, fault
	}
	loc, indexed, err := n.view.Lookup(id)
	if err != nil {
		return nil, err
	}
	if indexed && !n.run.damaged(loc.In()) {
		n.run.reportDamaged(loc.In())
	}
	node, err = n.run.Elsewhere.Node(ctx, n.disk, id)
	switch {
	case err == nil && digest.Of(node) != id:
		return nil, manifest.ErrDamaged
	case err == nil:
		return node, nil
	case errors.Is(err, repository.ErrMissing):
		return nil, fault
	}
	return nil, stop(ErrUnreadable, "its manifest is in no store that can be reached: %v", err)
}
