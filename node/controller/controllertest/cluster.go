// Package controllertest gives the tests of controllers a real state machine and a real repository, without Raft.
package controllertest

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/digest"
)

// The IDs of the cluster, and the lease of every claim.
const (
	ClusterID    = gallery.ClusterID("cccccccc-0000-4000-8000-000000000001")
	Tenant       = gallery.TenantID("aaaaaaaa-0000-4000-8000-000000000001")
	Subscription = gallery.SubscriptionID("bbbbbbbb-0000-4000-8000-000000000001")
	Lease        = time.Minute
)

// Image is the cluster's image definition.
var Image = gallery.ImageRef{GalleryRef: gallery.GalleryRef{Subscription: Subscription, Gallery: "g"}, Image: "i"}

func id[T ~string](family, n int) T { return T(fmt.Sprintf("%08x-0000-4000-8000-%012x", family, n)) }

func Store(n int) gallery.StoreID { return id[gallery.StoreID](0x51, n) }

var storeOf = map[gallery.RegionName]gallery.StoreID{"a": Store(1), "b": Store(2)}

func Node(n int) gallery.NodeID { return id[gallery.NodeID](0x52, n) }

func Disk(n int) gallery.DiskID { return id[gallery.DiskID](0x53, n) }

// Version returns version n of Image, which has disk n. It is created in the first region.
func Version(n int, regions ...gallery.RegionName) gallery.ImageVersion {
	v := gallery.ImageVersion{
		Ref:           gallery.VersionRef{ImageRef: Image, Version: gallery.Version{Patch: uint32(n)}},
		ResourceGroup: gallery.DefaultGroup,
		Disks:         []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: Disk(n)}},
	}
	for _, region := range regions {
		v.Location = regions[0]
		v.Publishing.TargetRegions = append(v.Publishing.TargetRegions, gallery.TargetRegion{Region: region})
	}
	return v
}

// Cluster has region a with store 1 and node 100, and region b with store 2 and nodes numbered from 1.
// The controller under test runs in b.
type Cluster struct {
	*machine.Machine
	T      *testing.T
	Clock  func() time.Time             // the time of commands
	Before func(command.Command)        // if set, sees each command before it is applied
	After  func(command.Command, error) // if set, sees each command's result
	Fail   error                        // if set, Report returns it and applies nothing

	mu    sync.Mutex
	index uint64
}

// NewCluster returns a cluster at the given cluster version, with the given number of nodes in region b.
func NewCluster(t *testing.T, clock func() time.Time, nodes int, version uint32) *Cluster {
	c := &Cluster{Machine: machine.New(), T: t, Clock: clock}
	c.Do(&command.ClusterInit{Cluster: gallery.Cluster{
		ID:           ClusterID,
		Tenant:       Tenant,
		Subscription: Subscription,
		Generation:   1,
		Version:      version,
	}})

	join := func(n int, region gallery.RegionName, token gallery.TokenID) {
		c.Do(&command.NodeJoin{
			Token: token,
			Hash:  digest.Of([]byte(token)),
			Node:  gallery.Node{ID: Node(n), Region: region, Address: "127.0.0.1:1", Seat: gallery.SeatVoter},
		})
	}
	join(100, "a", "")
	for n := 1; n <= nodes; n++ {
		token := id[gallery.TokenID](0x55, n)
		c.Do(&command.JoinTokenPut{Token: gallery.JoinToken{
			ID:      token,
			Hash:    digest.Of([]byte(token)),
			Region:  "b",
			Seat:    gallery.SeatVoter,
			Expires: clock().Add(time.Hour),
			Uses:    1,
		}})
		join(n, "b", token)
	}

	for _, region := range []gallery.RegionName{"a", "b"} {
		c.Do(&command.StorePut{Store: gallery.Store{
			ID:     storeOf[region],
			Region: region,
			Name:   "main",
			Class:  gallery.ClassStandard,
			Kind:   gallery.KindFilesystem,
		}})
	}

	c.Do(&command.GalleryPut{Gallery: gallery.Gallery{
		Ref:           Image.GalleryRef,
		Tenant:        Tenant,
		ResourceGroup: gallery.DefaultGroup,
		Location:      "a",
	}})
	c.Do(&command.ImagePut{Image: gallery.Image{
		Ref:              Image,
		ResourceGroup:    gallery.DefaultGroup,
		Location:         "a",
		OSType:           gallery.OSLinux,
		OSState:          gallery.StateGeneralized,
		HyperVGeneration: gallery.GenerationV2,
		Architecture:     gallery.ArchX64,
		Identifier:       gallery.Identifier{Publisher: "p", Offer: "o", SKU: "s"},
	}})
	return c
}

// Report applies a command, as a node's reporter does. It fails the test if a follower may not send that kind.
func (c *Cluster) Report(ctx context.Context, cmd command.Command) (command.Result, error) {
	if !cmd.Kind().IsReport() {
		c.T.Errorf("%s is not declared as a node report", cmd.Kind())
	}
	return c.Commit(ctx, cmd)
}

// Commit applies a command of any kind.
func (c *Cluster) Commit(ctx context.Context, cmd command.Command) (command.Result, error) {
	if c.Before != nil {
		c.Before(cmd)
	}
	res, err := c.apply(ctx, cmd)
	if c.After != nil {
		c.After(cmd, err)
	}
	return res, err
}

func (c *Cluster) apply(ctx context.Context, cmd command.Command) (command.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	entry, err := command.Encode(command.Header{Time: c.Clock()}, cmd)
	if row := c.View().Cluster(); row != nil && command.Needs(command.Header{}, cmd) > row.Version {
		err = fmt.Errorf("%s: %w", cmd.Kind(), gallery.ErrUnavailable)
	}
	if err := cmp.Or(c.Fail, ctx.Err(), err); err != nil {
		return command.Result{}, err
	}
	c.index++
	res, ok := c.Apply(c.index, 1, entry).(command.Result)
	if !ok {
		return res, fmt.Errorf("entry %d is fatal", c.index)
	}
	return res, res.Failure()
}

// Entries returns the number of applied commands.
func (c *Cluster) Entries() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.index
}

// Do applies a command that must succeed.
func (c *Cluster) Do(cmd command.Command) command.Result {
	c.T.Helper()
	res, err := c.Commit(c.T.Context(), cmd)
	if err != nil {
		c.T.Fatalf("%s: %v", cmd.Kind(), err)
	}
	return res
}

// Must ends the test if err is not nil.
func (c *Cluster) Must(err error) {
	c.T.Helper()
	if err != nil {
		c.T.Fatal(err)
	}
}

func (c *Cluster) OpenUpload(region gallery.RegionName, size int64) *command.UploadGranted {
	c.T.Helper()
	return c.Do(&command.UploadOpen{
		ID:      id[gallery.UploadID](0x54, int(c.Entries())),
		Domain:  gallery.DomainOf(Tenant),
		Region:  region,
		Store:   storeOf[region],
		Node:    c.View().Nodes(region)[0].ID,
		Content: gallery.ContentDisk,
		Size:    size,
		Lease:   Lease,
		Life:    time.Hour,
	}).Value.(*command.UploadGranted)
}

// AddDisk records disk n as uploaded to region a. No store has its content.
func (c *Cluster) AddDisk(n int) {
	c.T.Helper()
	g := c.OpenUpload("a", 1<<20)
	root := digest.Of([]byte{byte(n)})
	c.Do(Completion(g, Disk(n), root))
}

// Completion returns the command that completes an upload without stored content.
func Completion(g *command.UploadGranted, disk gallery.DiskID, root digest.Digest) *command.UploadComplete {
	epoch := g.Upload.Claim.Epoch
	return &command.UploadComplete{
		ID:              g.Upload.ID,
		Epoch:           epoch,
		RepositoryEpoch: g.RepositoryEpoch,
		Disk:            disk,
		Root:            root,
		Table:           root,
		Data:            1,
		Stored:          1,
		Add:             []gallery.Segment{{Epoch: epoch, ID: root, Size: 1, Chunks: 1}},
	}
}

// Replica returns the replica of disk n in region b.
func (c *Cluster) Replica(n int) *gallery.Replica {
	return c.View().Replica(gallery.ReplicaKey{Disk: Disk(n), Region: "b", Slot: 1})
}

// Start runs a controller. The returned function stops it and waits.
func (c *Cluster) Start(run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			c.T.Error(err)
		}
	})
	return func() { cancel(); running.Wait() }
}
