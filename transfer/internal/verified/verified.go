// Package verified marks readers of tree nodes that check each node's digest themselves.
package verified

import (
	"context"

	"loggia/transfer/chunk"
)

// Getter is manifest.Getter.
type Getter interface {
	Node(ctx context.Context, id chunk.ID) ([]byte, error)
}

// Nodes wraps a Getter that returns only nodes that match their ids, so package manifest does not hash them again.
type Nodes struct{ Getter }
