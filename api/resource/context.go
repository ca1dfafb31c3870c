package resource

import (
	"cmp"
	"context"
	"time"

	"loggia/gallery"
)

// Caller identifies a request to the service layer.
type Caller struct {
	RequestID string             // idempotency key: a repeated request gets the first result
	Principal string             // recorded as the author of writes
	Region    gallery.RegionName // of the node that received the request
	Node      gallery.NodeID     // that serves the request; empty for work that no request started
	Home      gallery.RegionName // the caller's own region, if it is known; it differs from Region after a failover
}

// NameRegion returns the region in which the caller's latest and channels are resolved.
func (c Caller) NameRegion() gallery.RegionName { return cmp.Or(c.Home, c.Region) }

// Scope is where the short names of a /v1 request are looked up.
type Scope struct {
	Subscription gallery.SubscriptionID
	Group        gallery.GroupName // empty if the request names none
}

// Gallery returns the reference of a gallery in the scope. It does not validate the name.
func (s Scope) Gallery(name string) gallery.GalleryRef {
	return gallery.GalleryRef{Subscription: s.Subscription, Gallery: gallery.GalleryName(name)}
}

type (
	callerKey struct{}
	scopeKey  struct{}
)

func WithCaller(ctx context.Context, c Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}

// WithScope returns a context that carries the scope in which the request was authorized.
func WithScope(ctx context.Context, s Scope) context.Context {
	return context.WithValue(ctx, scopeKey{}, s)
}

// ScopeOf returns the scope of a /v1 request.
func ScopeOf(ctx context.Context) Scope {
	s, _ := ctx.Value(scopeKey{}).(Scope)
	return s
}

// Reads makes the local state current enough for a read.
type Reads interface {
	// Barrier brings the state up to date as far as the consistency (strong, default or stale) requires.
	// For a stale read it returns the age of the state.
	Barrier(ctx context.Context, consistency string) (age time.Duration, stale bool, err error)
	// Fresh fails if the state is older than the gallery allows for reads.
	Fresh(context.Context, gallery.GalleryRef) error
}
