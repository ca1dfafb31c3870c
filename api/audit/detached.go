package audit

import "context"

// Detached returns a context whose lookups and refusals do not appear in the request's event. It is for checks that
// the node makes on its own initiative.
func Detached(ctx context.Context) context.Context { return context.WithValue(ctx, trailKey{}, nil) }
