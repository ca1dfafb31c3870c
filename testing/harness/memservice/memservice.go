// Package memservice runs the real service layer, access checks and state machine in memory, without Raft or stores.
package memservice

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/azure"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/sas"
	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/steady"
	"loggia/node/activity"
	"loggia/node/auth/access"
	"loggia/node/service"
)

// The default tenant and subscription.
const (
	Tenant       = gallery.TenantID("aaaaaaaa-0000-4000-8000-000000000001")
	Subscription = gallery.SubscriptionID("bbbbbbbb-0000-4000-8000-000000000001")
)

// Cluster has the regions north and south, each with one node, a standard store and a premium store.
type Cluster struct {
	service.Services
	Machine  *machine.Machine
	Rights   access.Rights
	Events   *activity.Log
	ARM      *azure.Registry
	Operator context.Context // a request of the operator, received in north

	t      testing.TB
	stores map[gallery.RegionName]gallery.StoreID // the standard ones
	mu     sync.Mutex
	index  uint64
}

// New returns a cluster at the current cluster version.
func New(t testing.TB) *Cluster { return NewAt(t, command.CurrentVersion) }

// NewAt returns a cluster at the given cluster version.
func NewAt(t testing.TB, version uint32) *Cluster {
	archive := activity.ArchiveIn(t.TempDir())
	c := &Cluster{t: t, Machine: machine.NewWithArchive(archive), stores: map[gallery.RegionName]gallery.StoreID{}}
	c.Operator = c.requestOf(authn.Principal{Name: "operator"})
	view := func() access.View { return c.Machine.View() }
	c.Rights = access.Rights{Names: access.Names{State: view},
		Access: access.New(access.Options{State: view, Reads: Idle{}, Clock: steady.System{}, Log: slog.New(slog.DiscardHandler)})}
	c.Events = &activity.Log{State: c.Machine, Archive: archive, Peers: Idle{}, Clock: steady.System{}, Logger: slog.New(slog.DiscardHandler)}
	signer, err := sas.NewSigner(make([]byte, pki.SecretSize))
	c.Must(nil, err)
	c.Services = service.New(service.Options{ClusterSecret: make([]byte, pki.SecretSize), State: c.Machine, Log: c, Access: c.Rights,
		Activity: c.Events, Reads: Idle{}, Keys: Idle{}, Transfers: Idle{}, Fleet: Idle{}, Downloads: Idle{}, Destinations: Idle{},
		Signer: signer})
	c.ARM = azure.NewRegistry(azure.Options{Services: c.ForARM(), Access: c.Rights.Access, Log: slog.Default(), Clock: steady.System{}})
	c.Apply(&command.ClusterInit{Cluster: gallery.Cluster{
		ID: newID[gallery.ClusterID](), Tenant: Tenant, Subscription: Subscription, Version: version}})
	c.addRegion("north")
	c.addRegion("south")
	return c
}

func newID[T ~string]() T { return T(uuid.NewString()) }

func (c *Cluster) addRegion(name gallery.RegionName) {
	join := &command.NodeJoin{Hash: digest.Of([]byte(name)), Node: gallery.Node{
		ID: newID[gallery.NodeID](), Region: name, Address: string(name) + "-1.example:7443", Seat: gallery.SeatVoter}}
	if len(c.stores) > 0 {
		join.Token = newID[gallery.TokenID]()
		c.Apply(&command.JoinTokenPut{Token: gallery.JoinToken{
			ID: join.Token, Hash: join.Hash, Region: name, Seat: gallery.SeatVoter, Expires: time.Now().Add(time.Hour), Uses: 1}})
	}
	c.Apply(join)
	store := gallery.Store{ID: newID[gallery.StoreID](), Region: name, Name: "main", Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}
	c.stores[name] = store.ID
	c.Apply(&command.StorePut{Store: store})
	store.ID = newID[gallery.StoreID]()
	store.Name = "fast"
	store.Class = gallery.ClassPremium
	c.Apply(&command.StorePut{Store: store})
}

// Propose implements raftclient.Writer.
func (c *Cluster) Propose(_ context.Context, h command.Header, body command.Command) (command.Result, error) {
	entry, err := command.Encode(h, body)
	if err != nil {
		return command.Result{}, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if row := c.Machine.View().Cluster(); row != nil && command.Needs(h, body) > row.Version {
		return command.Result{}, fmt.Errorf("%s needs cluster version %d", body.Kind(), command.Needs(h, body))
	}
	c.index++
	return c.Machine.Apply(c.index, 1, entry).(command.Result), nil
}

// Apply applies a command that must succeed and returns its result.
func (c *Cluster) Apply(body command.Command) any {
	c.t.Helper()
	result, err := c.Propose(c.Operator, command.Header{Time: time.Now()}, body)
	c.Must(nil, errors.Join(err, result.Failure()))
	return result.Value
}

// Must ends the test if a call failed.
func (c *Cluster) Must(_ any, err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// UploadDisk records a disk of the default tenant with a completed replica in the region.
func (c *Cluster) UploadDisk(region gallery.RegionName) gallery.DiskID {
	c.t.Helper()
	return c.UploadDiskOf(Tenant, region)
}

// UploadDiskOf is UploadDisk for any tenant.
func (c *Cluster) UploadDiskOf(tenant gallery.TenantID, region gallery.RegionName) gallery.DiskID {
	c.t.Helper()
	upload, disk := newID[gallery.UploadID](), newID[gallery.DiskID]()
	granted := c.Apply(&command.UploadOpen{ID: upload, Domain: gallery.DomainOf(tenant), Region: region, Store: c.stores[region],
		Node: c.Machine.View().Nodes(region)[0].ID, Content: gallery.ContentDisk, Size: 1 << 20, Lease: time.Minute, Life: time.Hour,
	}).(*command.UploadGranted)
	epoch, root := granted.Upload.Claim.Epoch, digest.Of([]byte(disk))
	c.Apply(&command.UploadComplete{ID: upload, Epoch: epoch, RepositoryEpoch: granted.RepositoryEpoch, Disk: disk, Root: root,
		Table: root, Data: 4096, Stored: 1000, Add: []gallery.Segment{{Epoch: epoch, ID: root, Size: 100, Chunks: 3}}})
	return disk
}

// AddImage creates the gallery g and its image definition i in the default resource group.
func (c *Cluster) AddImage() gallery.Image {
	c.t.Helper()
	ref := gallery.ImageRef{GalleryRef: gallery.GalleryRef{Subscription: Subscription, Gallery: "g"}, Image: "i"}
	c.Must(c.Galleries.UpdateGallery(c.Operator, ref.GalleryRef, resource.Write{}, func(*gallery.Gallery) error { return nil }))
	image, err := c.Galleries.UpdateImage(c.Operator, ref, resource.Write{}, func(i *gallery.Image) error {
		i.OSType = "Linux"
		i.OSState = "Generalized"
		i.HyperVGeneration = "V2"
		i.Architecture = "x64"
		i.Identifier = gallery.Identifier{Publisher: "p", Offer: "o", SKU: "s"}
		return nil
	})
	c.Must(nil, err)
	return image
}

// AddTenant creates a tenant and a subscription, both with the given name.
func (c *Cluster) AddTenant(name string) gallery.SubscriptionID {
	c.t.Helper()
	c.Must(c.Directory.CreateTenant(c.Operator, gallery.Tenant{Name: name}))
	sub, err := c.Directory.CreateSubscription(c.Operator, gallery.Subscription{Name: name, Tenant: gallery.TenantID(name)})
	c.Must(nil, err)
	return sub.ID
}

// As returns a request of a new service principal with one role. An empty tenant is the default one.
func (c *Cluster) As(tenant, role, scope string) context.Context {
	c.t.Helper()
	p, err := c.Identity.CreatePrincipal(c.Operator, gallery.Principal{Kind: "ServicePrincipal", Name: role, Tenant: gallery.TenantID(tenant)}, false)
	c.Must(nil, err)
	c.Must(c.Roles.Assign(c.Operator, gallery.RoleAssignment{Principal: p.ID, Role: gallery.RoleID(role), Scope: scope}))
	return c.requestOf(authn.Principal{ID: p.ID, Tenant: p.Tenant, Name: p.Name})
}

func (c *Cluster) requestOf(p authn.Principal) context.Context {
	return resource.WithCaller(authn.With(c.t.Context(), p), resource.Caller{Principal: p.Actor(), Region: "north"})
}

// Idle stands in for the rest of a node whose state is current, and which has no peers, transfers or polling hosts.
// It offers the destination "siem".
type Idle struct{}

func (Idle) Barrier(context.Context, string) (time.Duration, bool, error)               { return 0, false, nil }
func (Idle) Age() time.Duration                                                         { return 0 }
func (Idle) CheckNewSet(context.Context, gallery.RegionName) error                      { return nil }
func (Idle) CheckRemoval(context.Context, *gallery.Node) error                          { return nil }
func (Idle) Notes(context.Context, *gallery.ImageVersion) map[gallery.ReplicaKey]string { return nil }
func (Idle) LastContacts(context.Context, []gallery.HostRef) []time.Time                { return nil }
func (Idle) FlushDownloads(context.Context, []gallery.RegionName) []gallery.RegionName  { return nil }
func (Idle) Copies(context.Context, uint64) iter.Seq[[]byte]                            { return func(func([]byte) bool) {} }
func (Idle) OfferedTo(string) []string                                                  { return []string{"siem"} }

// Here is an apitable.Router that serves every request on this node.
type Here struct{}

func (Here) ToLeader(h http.Handler) http.Handler         { return h }
func (Here) ToOutgoingLeader(h http.Handler) http.Handler { return h }
func (Here) ToNewHolder(h http.Handler) http.Handler      { return h }
func (Here) ToRegion(h http.Handler) http.Handler         { return h }
func (Here) ToHolder(h http.Handler) http.Handler         { return h }
func (Here) FindHolder(h http.Handler) http.Handler       { return h }

func (Here) Refuse(w http.ResponseWriter, r *http.Request, err error) {
	respond.Error(slog.New(slog.DiscardHandler), w, r, err)
}
