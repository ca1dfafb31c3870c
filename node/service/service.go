// Package service holds the use cases behind every API. It reads from the replicated state and turns writes into
// commands. Defaults, permissions on sources and retries live here, so /v1 and ARM behave alike.
//
// Methods follow one style:
//
//   - A method takes a context first and returns an error last. Only iterators, and annotations of a row that the
//     caller already has, return no error.
//   - A stored resource goes in and comes out as its gallery row, or as an api/resource type that adds derived fields
//     to the row. The API packages convert it. Where an input refers to another resource, the id field may hold a
//     name, which the service resolves.
//   - A computed report (cost, usage, the status of a region, store or member) and an action that is not the write of
//     one resource (bootstrap, drain, collect) use their api/v1 request and result types.
package service

import (
	"context"
	"fmt"
	"sync"
	"time"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/api/sas"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/node/data/bases"
	"loggia/node/raftclient"
)

// Options is what the services need.
type Options struct {
	State raftclient.State
	Reads Freshness
	// Log needs this node to be the leader. The router forwards write requests before they reach a service.
	Log     raftclient.Writer
	Cluster Consensus
	Access  Authorizer
	// ClusterSecret encrypts the parameters of running deployments, and is the root of derived secrets.
	ClusterSecret []byte

	Signer       *sas.Signer
	Keys         Keyring
	Mirrors      MirrorFinder
	Transfers    Transfers
	Fleet        Fleet
	Activity     ActivityLog
	Downloads    DownloadCounters
	Destinations Destinations
	Manifests    bases.Manifests
}

// Freshness updates the local state and knows its age. *raftclient.Reads implements it.
type Freshness interface {
	raftclient.ReadBarrier
	Age() time.Duration
}

// Authorizer checks the caller's permissions on what a request body names. access.Rights implements it.
type Authorizer interface {
	Allowed(ctx context.Context, action, scope, named string) error
	AllowedWithin(ctx context.Context, sub *gallery.Subscription, action string) bool
	Sees(ctx context.Context, sub gallery.SubscriptionID) bool
	Disk(ctx context.Context, id gallery.DiskID) error
	Reach(ctx context.Context, tenant gallery.TenantID, action string) rbac.Reach
	Creator(c *gallery.Creator, noun string) (authn.Principal, error)
	MirrorCreator(*gallery.Mirror) (authn.Principal, error)
}

// Keyring knows which nodes can use the encryption keys. *keyring.Keyring implements it.
type Keyring interface {
	CheckRemoval(context.Context, *gallery.Node) error
	CheckNewSet(ctx context.Context, location gallery.RegionName) error
}

// MirrorFinder finds the file that a mirror would import. mirror.Finder implements it.
type MirrorFinder interface {
	Preview(context.Context, *gallery.Mirror) (resource.MirrorPreview, error)
}

// Transfers describes the running transfers of a version. *status.Transfers implements it.
type Transfers interface {
	Notes(ctx context.Context, v *gallery.ImageVersion) map[gallery.ReplicaKey]string
}

// Fleet knows when hosts last polled. *fleet.Fleet implements it.
type Fleet interface {
	LastContacts(context.Context, []gallery.HostRef) []time.Time
}

// DownloadCounters are those of all nodes. activity.Peers implements it.
type DownloadCounters interface {
	FlushDownloads(ctx context.Context, skip []gallery.RegionName) (failed []gallery.RegionName)
}

// Destinations lists where diagnostic settings may send events. activity.Destinations implements it.
type Destinations interface {
	OfferedTo(scope string) []string
}

// core is what all subjects share: the state, the write path and the resolution of names.
type core struct {
	o        Options
	updating sync.Map // resource key -> channel that is closed when its update ends
}

// Barrier brings the local state up to date as far as the consistency (strong, default or stale) requires.
// For a stale read it returns the age of the state.
func (s *Reads) Barrier(ctx context.Context, consistency string) (time.Duration, bool, error) {
	return s.o.Reads.Barrier(ctx, consistency)
}

// Fresh fails if the local state is older than the gallery allows for reads. The gallery need not exist.
func (s *Reads) Fresh(_ context.Context, ref gallery.GalleryRef) error {
	return s.o.State.View().Gallery(ref).Fresh(s.o.Reads.Age())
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
