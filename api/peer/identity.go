package peer

import (
	"context"

	"loggia/gallery"
)

type nodeKey struct{}

func withNode(ctx context.Context, id gallery.NodeID) context.Context {
	return context.WithValue(ctx, nodeKey{}, id)
}

// Caller returns the node whose request a Service is serving.
func Caller(ctx context.Context) gallery.NodeID { return nodeOf(ctx) }

// nodeOf returns the calling node, which the handler has put into the context.
func nodeOf(ctx context.Context) gallery.NodeID {
	id, _ := ctx.Value(nodeKey{}).(gallery.NodeID)
	return id
}
