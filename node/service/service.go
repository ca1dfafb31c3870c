package service

import (
	"context"
	"fmt"
	"sync"
	"time"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// Log commits commands to the Raft log. The node must be the leader: the router forwards write requests to it before
// they reach a service.
type Log interface {
	Propose(ctx context.Context, h command.Header, c command.Command) (command.Result, error)
}

// Options is what the services need.
type Options struct {
	State   func() *state.View
	Log     Log
	Cluster Consensus
	Settle  func(ctx context.Context, consistency string) (time.Duration, bool, error)
	Age     func() time.Duration // since the state was last known to be current
	// ClusterSecret encrypts the parameters of running deployments, and is the root of derived secrets.
	ClusterSecret []byte
	// CheckKeys fails if removing a node could lose the only usable encryption key. It may be nil.
	CheckKeys func(context.Context, *gallery.Node) error
	// NewSigningKey generates a token signing key that is valid at once.
	NewSigningKey func() (gallery.SigningKey, error)
	// Allowed checks that the caller may perform action at scope. Errors refer to the scope as named.
	Allowed func(ctx context.Context, action, scope, named string) error
	// Sees reports whether the caller may know that a subscription exists.
	Sees func(ctx context.Context, sub gallery.SubscriptionID) bool
	// AllowedWithin reports whether the caller may do an action on a subscription or one of its resource groups.
	AllowedWithin func(ctx context.Context, sub *gallery.Subscription, action string) bool
	// SignSAS signs a SAS URL for the disk of a snapshot and returns its path.
	SignSAS func(ref gallery.SnapshotRef, access gallery.Access) string
	// FindMirrorFile returns the file that a mirror would import, as seen from this node.
	FindMirrorFile func(context.Context, *gallery.Mirror) (resource.MirrorPreview, error)
	// Notes describes the running transfers of a version.
	Notes func(ctx context.Context, v *gallery.ImageVersion) map[gallery.ReplicaKey]string
	// Disk checks that the caller may build a resource from a disk.
	Disk func(ctx context.Context, id gallery.DiskID) error
	Now  func() time.Time

	// FlushDownloads has all nodes outside the skipped regions commit their download counts. It returns the regions
	// in which a node has not. It may be nil.
	FlushDownloads func(ctx context.Context, skip []gallery.RegionName) []gallery.RegionName

	// HostContacts returns the last contact of each host, or the zero time if that is unknown. It may be nil.
	HostContacts func(context.Context, []gallery.HostRef) []time.Time

	Activity ActivityLog
	// Reach returns the scopes of a tenant at which the caller may perform an action.
	Reach func(ctx context.Context, tenant gallery.TenantID, action string) rbac.Reach
	// Destinations lists where the diagnostic settings of a scope may send events.
	Destinations func(scope string) []string
}

// core is what all subjects share: the state, the write path and the resolution of names.
type core struct {
	o        Options
	updating sync.Map // resource key -> channel that is closed when its update ends
}

// Settle brings the local state up to date as far as the consistency (strong, default or stale) requires.
// For a stale read it returns the age of the state.
func (s *Reads) Settle(ctx context.Context, consistency string) (time.Duration, bool, error) {
	return s.o.Settle(ctx, consistency)
}

// Fresh fails if the local state is older than the gallery allows for reads. The gallery need not exist.
func (s *Reads) Fresh(_ context.Context, ref gallery.GalleryRef) error {
	return s.o.State().Gallery(ref).Fresh(s.o.Age())
}

// defaults returns the cluster row, which names the default subscription and tenant.
func (s *core) defaults(v *state.View) (*gallery.Cluster, error) {
	c := v.Cluster()
	if c == nil {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Message: "the cluster is not bootstrapped yet"}
	}
	return c, nil
}

func notFound(op, resource string) error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Op: op, Resource: resource, Message: "does not exist"}
}

func values[T any](in []*T) []T {
	out := make([]T, 0, len(in))
	for _, v := range in {
		out = append(out, *v)
	}
	return out
}

// found copies a row, or reports that it does not exist.
func found[T any](row *T, op, name string) (T, error) {
	if row == nil {
		var zero T
		return zero, notFound(op, name)
	}
	return *row, nil
}

func errorf(kind gallery.Kind, format string, args ...any) error {
	return &gallery.Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}
