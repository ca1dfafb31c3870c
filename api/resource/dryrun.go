package resource

import (
	"context"

	"loggia/gallery"
)

type dryRunKey struct{}

// WithDryRun marks a request that must change nothing. Routers serve it on this node, and only on routes that support it.
func WithDryRun(ctx context.Context) context.Context {
	return context.WithValue(ctx, dryRunKey{}, true)
}

// IsDryRun reports whether the context comes from WithDryRun.
func IsDryRun(ctx context.Context) bool { return ctx.Value(dryRunKey{}) != nil }

// NoDryRunHeader marks the refusal of a route that does not support dry runs. It never leaves the node.
const NoDryRunHeader = "Loggia-No-Dry-Run"

// ErrNoDryRun is the error of such a route.
var ErrNoDryRun = &gallery.Error{Kind: gallery.ErrInvalid, Message: "this request has no dry run; nothing was changed"}
