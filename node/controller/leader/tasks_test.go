package leader

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/steady"
	"loggia/node/nodetest"
)

// oneNode is a Raft log with one state machine.
type oneNode struct {
	t     *testing.T
	m     *machine.Machine
	index uint64
	now   time.Time
	knows map[gallery.NodeID]uint32 // the results of Understands; a missing node gives an error
	sent  map[command.Kind]int
}

func newNode(t *testing.T, version uint32) (*oneNode, *Leader) {
	n := &oneNode{t: t, m: machine.New(), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), knows: map[gallery.NodeID]uint32{}, sent: map[command.Kind]int{}}
	n.do(&command.ClusterInit{Cluster: gallery.Cluster{ID: id[gallery.ClusterID](1), Tenant: id[gallery.TenantID](2), Subscription: id[gallery.SubscriptionID](3), Version: version}})
	n.do(&command.RegionPut{Region: gallery.Region{Name: "a"}})
	l := New(Options{State: n.m, Writer: n, Members: n, Retention: n, Clock: nodetest.Clock(func() time.Time { return n.now }), Log: slog.New(slog.DiscardHandler)})
	return n, l
}

func (n *oneNode) ExpiryHeld(context.Context) (bool, error) { return false, nil }
func (n *oneNode) EnforceRetention(context.Context) error   { return nil }

func (n *oneNode) Understands(_ context.Context, id gallery.NodeID) (uint32, error) {
	if v, ok := n.knows[id]; ok {
		return v, nil
	}
	return 0, errors.New("no such route")
}

func id[T ~string](n int) T { return T(fmt.Sprintf("aaaaaaaa-0000-4000-8000-%012x", n)) }

func (n *oneNode) Propose(_ context.Context, h command.Header, c command.Command) (command.Result, error) {
	b, err := command.Encode(h, c)
	if err != nil {
		return command.Result{}, err
	}
	n.index++
	n.sent[c.Kind()]++
	res, ok := n.m.Apply(n.index, 1, b).(command.Result)
	if !ok {
		n.t.Fatalf("entry %d was not applied", n.index)
	}
	return res, nil
}

func (n *oneNode) do(c command.Command) {
	n.t.Helper()
	n.start(c, nil)
}

func (n *oneNode) start(c command.Command, o *gallery.OperationStart) {
	n.t.Helper()
	res, err := n.Propose(n.t.Context(), command.Header{Time: n.now, Operation: o}, c)
	if err == nil {
		err = res.Failure()
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *oneNode) join(number int) gallery.NodeID { return n.joinRegion(number, "a") }

func (n *oneNode) joinRegion(number int, region gallery.RegionName) gallery.NodeID {
	n.t.Helper()
	tok := gallery.TokenID("")
	node := id[gallery.NodeID](100 + number)
	hash := digest.Of([]byte{byte(number)})
	if len(n.m.View().Nodes("")) > 0 {
		tok = id[gallery.TokenID](200 + number)
		n.do(&command.JoinTokenPut{Token: gallery.JoinToken{ID: tok, Hash: hash, Region: region, Seat: gallery.SeatVoter, Expires: n.now.Add(time.Hour), Uses: 1}})
	}
	n.do(&command.NodeJoin{Node: gallery.Node{ID: node, Region: region, Address: "127.0.0.1:1", Seat: gallery.SeatVoter}, Token: tok, Hash: hash})
	return node
}

// The GC claim of a lost node expires, even if no replication is running.
func TestGCClaimsExpireWithoutReplication(t *testing.T) {
	n, l := newNode(t, command.CurrentVersion)
	dead, other := n.join(1), n.join(2)
	n.do(&command.StorePut{Store: gallery.Store{ID: id[gallery.StoreID](300), Region: "a", Name: "main", Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}})
	k := gallery.RepositoryKey{Store: id[gallery.StoreID](300), Slot: 1, Domain: gallery.DomainOf(id[gallery.TenantID](2))}
	n.do(&command.RepositoryClaim{Repository: k, Node: dead, Lease: time.Minute})
	for _, age := range []time.Duration{time.Minute, time.Minute + time.Second} {
		n.now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(age)
		if err := l.claims(t.Context()); err != nil {
			t.Fatal(err)
		}
		if held := n.m.View().Repository(k).Claim != nil; held != (age <= time.Minute) {
			t.Errorf("after %s the claim is held: %v", age, held)
		}
	}
	n.do(&command.RepositoryClaim{Repository: k, Node: other, Lease: time.Minute})
}

// A node with a wrong clock becomes the leader 1 second after one claim was granted, and 10 minutes after another was
// last renewed. Neither claim expires before its holder has had a full lease to renew it.
func TestSuccessorWaitsALease(t *testing.T) {
	const lease, gap = 2 * time.Minute, 10 * time.Minute
	for _, wrong := range []time.Duration{0, 8 * 24 * time.Hour, -8 * 24 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			n, l := newNode(t, command.CurrentVersion)
			silent, heard := n.join(1), n.join(2)
			n.do(&command.StorePut{Store: gallery.Store{ID: id[gallery.StoreID](300), Region: "a", Name: "main", Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}})
			keys := map[gallery.NodeID]gallery.RepositoryKey{}
			for i, holder := range []gallery.NodeID{silent, heard} {
				keys[holder] = gallery.RepositoryKey{Store: id[gallery.StoreID](300), Slot: 1, Domain: gallery.DomainOf(id[gallery.TenantID](2 + i))}
				n.do(&command.RepositoryClaim{Repository: keys[holder], Node: holder, Lease: lease})
				n.now = n.now.Add(gap)
			}
			held := func(holder gallery.NodeID) bool { return n.m.View().Repository(keys[holder]).Claim != nil }

			began, first := time.Now(), n.now.Add(-gap+time.Second)
			right := func() time.Time { return first.Add(time.Since(began)) }
			clock := steady.New(func() time.Time { return right().Add(wrong) }, func() time.Duration { return time.Since(began) }, func() time.Time { return n.m.View().Meta().Time })
			clock.Agree(t.Context(), []string{"b", "c"}, func(context.Context, string) (time.Time, error) { return right(), nil })
			l.o.Lease, l.o.Clock = lease, clock
			ctx, cancel := context.WithCancel(Since(t.Context(), clock.Now()))
			defer cancel()
			go func() { _ = l.every(ctx, 5*time.Second, l.claims) }()

			time.Sleep(lease - time.Second)
			if !held(silent) || !held(heard) {
				t.Errorf("wrong by %s: a claim ended within a lease", wrong)
			}
			n.now = clock.Now()
			n.do(&command.ReplicaCheckpoint{Node: heard, Lease: lease})
			time.Sleep(10 * time.Second)
			if held(silent) || !held(heard) {
				t.Errorf("wrong by %s: after a lease the silent node's claim is held: %v; that of the other: %v", wrong, held(silent), held(heard))
			}
		})
	}
}

// A replica that no node claims counts as failed after one day, and not before (D8).
func TestUnreachable(t *testing.T) {
	n, l := newNode(t, command.CurrentVersion)
	home := n.join(1)
	n.do(&command.RegionPut{Region: gallery.Region{Name: "b"}})
	for i, region := range []gallery.RegionName{"a", "b"} {
		n.do(&command.StorePut{Store: gallery.Store{ID: id[gallery.StoreID](300 + i), Region: region, Name: "main", Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}})
	}
	tenant, sub := id[gallery.TenantID](2), id[gallery.SubscriptionID](3)
	g := gallery.GalleryRef{Subscription: sub, Gallery: "g"}
	ref := gallery.ImageRef{GalleryRef: g, Image: "i"}
	n.do(&command.GalleryPut{Gallery: gallery.Gallery{Ref: g, Tenant: tenant, ResourceGroup: gallery.DefaultGroup, Location: "a"}})
	n.do(&command.ImagePut{Image: gallery.Image{Ref: ref, ResourceGroup: gallery.DefaultGroup, Location: "a", OSType: gallery.OSLinux, OSState: gallery.StateGeneralized,
		HyperVGeneration: gallery.GenerationV2, Architecture: gallery.ArchX64, Identifier: gallery.Identifier{Publisher: "p", Offer: "o", SKU: "s"}}})
	var keys []gallery.ReplicaKey
	for i := range 2 {
		up, root, disk := id[gallery.UploadID](500+i), digest.Of([]byte{byte(i)}), id[gallery.DiskID](400+i)
		n.do(&command.UploadOpen{ID: up, Domain: gallery.DomainOf(tenant), Region: "a", Store: id[gallery.StoreID](300), Node: home, Content: gallery.ContentDisk, Size: 1 << 20, Lease: time.Minute, Life: time.Hour})
		epoch := n.m.View().Upload(up).Claim.Epoch
		n.do(&command.UploadComplete{ID: up, Epoch: epoch, Disk: disk, Root: root, Table: root, Data: 1, Stored: 1, Add: []gallery.Segment{{Epoch: epoch, ID: root, Size: 1, Chunks: 1}}})
		n.do(&command.VersionPut{Version: gallery.ImageVersion{Ref: gallery.VersionRef{ImageRef: ref, Version: gallery.Version{Major: uint32(i + 1)}}, ResourceGroup: gallery.DefaultGroup, Location: "a",
			Disks: []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}, Publishing: gallery.PublishingProfile{TargetRegions: []gallery.TargetRegion{{Region: "a"}, {Region: "b"}}}}})
		keys = append(keys, gallery.ReplicaKey{Disk: disk, Region: "b", Slot: 1})
	}
	version := gallery.VersionRef{ImageRef: ref, Version: gallery.Version{Major: 1}}
	published := n.now
	nothing := func() {}
	for _, x := range []struct {
		when   string
		after  time.Duration
		before func()
		want   gallery.ReplicaState
	}{
		{"before a day is over", 24*time.Hour - time.Second, nothing, gallery.ReplicaUnknown},
		{"paused", 25 * time.Hour, func() { n.do(&command.TransferPause{Version: version}) }, gallery.ReplicaUnknown},
		{"behind another copy of the region", 26 * time.Hour, func() {
			n.do(&command.TransferResume{Version: version})
			n.do(&command.ReplicaClaim{Replica: keys[1], Node: n.joinRegion(2, "b"), Lease: time.Minute})
		}, gallery.ReplicaUnknown},
		{"nobody takes it up", 27 * time.Hour, func() {
			n.do(&command.ReplicaRelease{Replica: keys[1], Epoch: n.m.View().Replica(keys[1]).Claim.Epoch})
		}, gallery.ReplicaFailed},
	} {
		n.now = published.Add(x.after)
		x.before()
		if err := l.unreachable(t.Context()); err != nil {
			t.Fatal(err)
		}
		r := n.m.View().Replica(keys[0])
		if r.State != x.want || x.want == gallery.ReplicaFailed && r.Reason != gallery.ReasonUnreachable {
			t.Errorf("%s: %s, %s; want %s", x.when, r.State, r.Reason, x.want)
		}
	}
}

// The cluster version is raised only when the last member supports it.
func TestVersionWaitsForAll(t *testing.T) {
	n, l := newNode(t, 1)
	first, second := n.join(1), n.join(2)
	want := func(version uint32) {
		t.Helper()
		if err := l.version(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := n.m.View().Cluster().Version; got != version {
			t.Fatalf("version %d, want %d", got, version)
		}
	}
	n.knows[first] = command.CurrentVersion
	want(1) // the second node does not respond
	n.knows[second] = command.FloorVersion - 1
	want(1) // no node of this release serves that version
	n.knows[second] = command.CurrentVersion + 7
	want(command.CurrentVersion)
	sent := n.index
	want(command.CurrentVersion)
	if n.index != sent {
		t.Error("proposed without need")
	}
}

func TestGroupsAreSwept(t *testing.T) {
	n, l := newNode(t, command.CurrentVersion)
	tenant, sub := id[gallery.TenantID](2), id[gallery.SubscriptionID](3)
	ref := gallery.GroupRef{Subscription: sub, Group: "rg"}
	n.do(&command.GroupPut{Group: gallery.ResourceGroup{Ref: ref, Location: "a"}})
	for i := range command.MaxGroupSweep * 2 / 90 {
		name := "g" + strconv.Itoa(i)
		g := gallery.GalleryRef{Subscription: sub, Gallery: gallery.GalleryName(name)}
		n.do(&command.GalleryPut{Gallery: gallery.Gallery{Ref: g, Tenant: tenant, ResourceGroup: "rg", Location: "a"}})
		for k := range 90 {
			n.do(&command.ImagePut{Image: gallery.Image{Ref: gallery.ImageRef{GalleryRef: g, Image: gallery.ImageName("i" + strconv.Itoa(k)), Kind: gallery.ArtifactApplication},
				ResourceGroup: "rg", Location: "a", OSType: gallery.OSLinux}})
		}
	}
	op := &gallery.OperationStart{ID: id[gallery.OperationID](9), Location: "a", Kind: gallery.OperationDelete, Resource: ref.Scope()}
	n.start(&command.GroupDelete{Ref: ref}, op)
	if n.m.View().Group(ref) == nil {
		t.Fatal("the group went at once: the test shows nothing")
	}
	if err := l.groups(t.Context()); err != nil {
		t.Fatal(err)
	}
	v := n.m.View()
	if v.Group(ref) != nil || len(v.Galleries(sub)) != 0 || v.Operation(op.ID).Status != gallery.OperationSucceeded {
		t.Errorf("left: group %v, %d galleries, operation %+v", v.Group(ref), len(v.Galleries(sub)), v.Operation(op.ID))
	}
	sent := n.index
	if err := l.groups(t.Context()); err != nil || n.index != sent {
		t.Errorf("proposed without need: %v", err)
	}
}

func TestOperationsAreForgotten(t *testing.T) {
	n, l := newNode(t, command.CurrentVersion)
	op := &gallery.OperationStart{ID: id[gallery.OperationID](9), Location: "a", Kind: gallery.OperationCreate, Resource: "/"}
	n.start(&command.RegionPut{Region: gallery.Region{Name: "b"}}, op)
	for _, x := range []struct {
		after time.Duration
		sent  int
		there bool
	}{{0, 0, true}, {gallery.OperationHistory - time.Second, 0, true}, {time.Second, 1, false}, {time.Hour, 1, false}} {
		n.now = n.now.Add(x.after)
		if err := l.operations(t.Context()); err != nil {
			t.Fatal(err)
		}
		if there := n.m.View().Operation(op.ID) != nil; there != x.there || n.sent[command.KindExpireOperations] != x.sent {
			t.Errorf("after %s more: there %t, proposed %d times", x.after, there, n.sent[command.KindExpireOperations])
		}
	}
}

// The GC claim of a lost node blocks the region's other nodes until the leader expires it.
func TestGCClaimOfALostNodeExpires(t *testing.T) {
	n, l := newNode(t, command.CurrentVersion)
	gone := n.join(1)
	store := id[gallery.StoreID](300)
	n.do(&command.StorePut{Store: gallery.Store{ID: store, Region: "a", Name: "main", Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}})
	k := gallery.RepositoryKey{Store: store, Slot: 1, Domain: gallery.DomainOf(id[gallery.TenantID](2))}
	n.do(&command.RepositoryClaim{Repository: k, Node: gone, Lease: time.Minute})
	for _, x := range []struct {
		after time.Duration
		held  bool
	}{{0, true}, {time.Minute, true}, {time.Second, false}} {
		n.now = n.now.Add(x.after)
		if err := l.claims(t.Context()); err != nil {
			t.Fatal(err)
		}
		if held := n.m.View().Repository(k).Claim != nil; held != x.held {
			t.Errorf("after %s more: held %t", x.after, held)
		}
	}
}
