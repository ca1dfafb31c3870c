package takeover

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	ct "loggia/node/controller/controllertest"
	"loggia/node/nodetest"
)

// damaged has the stores that cannot supply the disk. The others return their own id as the disk's.
type damaged map[gallery.StoreID]error

func (d damaged) AdoptDisk(_ context.Context, _ gallery.NodeID, disk resource.StoredDisk) (v1.DiskAdoption, error) {
	return v1.DiskAdoption{Disk: string(disk.Repository.Store)}, d[disk.Repository.Store]
}

func (damaged) Destination(_ context.Context, r v1.UploadRequest) (string, gallery.Domain, error) {
	return r.Target, gallery.DomainOf(ct.Tenant), nil
}

func TestAdoptionWaitsForEveryIndexAndTriesEveryStore(t *testing.T) {
	c := ct.NewCluster(t, time.Now, 1, command.CurrentVersion)
	faults := damaged{}
	d := &Disks{State: c.Machine, Reports: c, Uploads: faults, Peers: faults,
		Reads: nodetest.Barrier(func(context.Context) error { return nil }), Nodes: ct.Liveness(func(gallery.NodeID) bool { return true })}
	request := v1.AdoptDiskRequest{Upload: v1.UploadRequest{ID: string(ct.Disk(1)), Target: "version", Location: "b"}, Root: digest.Of(nil).String()}
	nodes := map[gallery.StoreID]gallery.NodeID{ct.Store(1): ct.Node(100), ct.Store(2): ct.Node(1)}
	for store, node := range nodes {
		c.Do(&command.StoresServed{Node: node, Stores: []gallery.StoreID{store}})
		request.Stores = append(request.Stores, string(store))
	}
	if _, err := d.AdoptDisk(t.Context(), request); !errors.Is(err, gallery.ErrNotAllowed) {
		t.Fatalf("without a recovery: %v", err)
	}
	c.Do(&command.ClusterSetGeneration{Generation: 2})
	if _, err := d.AdoptDisk(t.Context(), v1.AdoptDiskRequest{Upload: request.Upload}); !errors.Is(err, gallery.ErrInvalid) {
		t.Fatalf("without a root: %v", err)
	}

	for store, node := range nodes {
		if got, err := d.AdoptDisk(t.Context(), request); err != nil || !strings.Contains(got.Waiting, "index") {
			t.Fatalf("before the reindex: %+v, %v", got, err)
		}
		key := c.View().RepositoryKeys(store)[0]
		row := c.Do(&command.RepositoryClaim{Repository: key, Node: node, Lease: ct.Lease}).Value.(*gallery.Repository)
		c.Do(&command.RepositoryCompact{Repository: key, Epoch: row.Epoch, Claim: row.Claim.Epoch, Sure: true})
	}
	for _, store := range []gallery.StoreID{ct.Store(2), ct.Store(1)} {
		if got, err := d.AdoptDisk(t.Context(), request); err != nil || got.Disk != string(store) {
			t.Fatalf("got %+v, %v, want store %s", got, err, store)
		}
		faults[store] = gallery.ErrVerification
	}
	if _, err := d.AdoptDisk(t.Context(), request); !errors.Is(err, gallery.ErrConflict) {
		t.Errorf("without an intact copy: %v", err)
	}
}
