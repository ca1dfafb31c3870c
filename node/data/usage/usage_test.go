package usage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/peer"
	"loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/node/nodetest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

var key = gallery.RepositoryKey{Store: "s", Slot: 1, Domain: "00000001"}

// bucket is a store that counts what is listed.
type bucket struct {
	blobstore.Store
	listings, listed int
	delay            time.Duration
	failure          error
}

func (b *bucket) List(ctx context.Context, prefix, after string, fn func(blobstore.Info) error) error {
	b.listings++
	time.Sleep(b.delay)
	if b.failure != nil {
		return b.failure
	}
	return b.Store.List(ctx, prefix, after, func(info blobstore.Info) error {
		b.listed++
		return fn(info)
	})
}

// cluster is a node with one store.
type cluster struct {
	t      *testing.T
	state  *state.State
	bucket *bucket
	meter  *Meter
	keys   repository.Keys
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, state: state.New(), bucket: &bucket{Store: memory.New(time.Now, 0)}}
	c.keys, _ = repository.NewKeys(string(key.Domain), key.Slot)
	c.meter = NewMeter(nodetest.State(c.state.View), c)
	t.Cleanup(func() { _ = c.meter.Close(context.Background()) })
	c.apply(func(tx *state.Tx) {
		state.Put(tx, &gallery.Cluster{Version: feature.LeaseHistory})
		state.Put(tx, &gallery.Store{ID: "s", Region: "a", Name: "s", State: gallery.StoreOK, Nodes: []gallery.NodeID{"a", "b", "c"}})
		state.Put(tx, &gallery.Repository{Key: key})
	})
	c.must(c.bucket.Put(t.Context(), repository.IdentityKey, []byte("not in a repository")))
	return c
}

func (c *cluster) Store(gallery.StoreID) (blobstore.Store, bool) { return c.bucket, true }

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) apply(change func(*state.Tx)) {
	c.t.Helper()
	tx := c.state.Begin(c.state.View().Index()+1, 1, time.Now())
	change(tx)
	c.must(tx.Commit())
}

func (c *cluster) grantLease() (epoch uint64) {
	c.apply(func(tx *state.Tx) {
		epoch = tx.Index()
		history := *tx.View.LeaseHistory(key)
		history.Leases = slices.Concat(history.Leases, []gallery.GrantedLease{{Epoch: epoch}})
		state.Put(tx, &history)
	})
	return epoch
}

func (c *cluster) packKey(epoch uint64, n int) string {
	return c.keys.Pack(pack.Data, epoch, digest.Of(fmt.Append(nil, n)))
}

// write stores packs of 10 bytes.
func (c *cluster) write(epoch uint64, packs int) {
	for n := range packs {
		c.must(c.bucket.Put(c.t.Context(), c.packKey(epoch, n), make([]byte, 10)))
	}
}

// want checks the figure, which is -1 if it is unknown.
func (c *cluster) want(bytes int64, withNote bool) {
	c.t.Helper()
	time.Sleep(time.Millisecond)
	got, err := c.meter.StoredBytes(c.t.Context(), "s", c.state.View().Index())
	c.must(err)
	if got.Bytes == nil {
		got.Bytes = new(int64(-1))
	}
	if *got.Bytes != bytes || withNote != (got.Note != "") {
		c.t.Errorf("got %d bytes and the note %q, want %d", *got.Bytes, got.Note, bytes)
	}
}

func TestOnlyWhatHasChangedIsListed(t *testing.T) {
	for _, packs := range []int{7000, 14000} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			c.write(c.grantLease(), packs)
			for range 3 {
				c.want(int64(10*packs), false)
				time.Sleep(time.Hour)
			}
			if c.bucket.listings != 1 {
				t.Errorf("%d listings of an idle store", c.bucket.listings)
			}

			c.bucket.listed = 0
			epoch := c.grantLease()
			c.write(epoch, 2)
			for _, kind := range []byte("gimuv") {
				c.must(c.bucket.Put(t.Context(), c.keys.Of(repository.Object{Kind: kind, Epoch: epoch}), []byte{0}))
			}
			c.want(int64(10*packs+25), false)
			if c.bucket.listed != 7 {
				t.Errorf("beside %d packs, %d objects were listed for 7 new ones", packs, c.bucket.listed)
			}
		})
	}
}

func TestFigureFollowsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.want(0, false)

		epoch := c.grantLease()
		upload := gallery.Upload{ID: "u", Store: "s", Slot: 1, Domain: key.Domain, State: gallery.UploadOpen, Claim: gallery.Claim{Epoch: epoch}}
		c.apply(func(tx *state.Tx) { state.Put(tx, new(upload)) })
		c.write(epoch, 1)
		c.want(10, false)
		c.write(epoch, 2)
		time.Sleep(openLeaseInterval)
		c.want(20, false)
		c.write(epoch, 5)
		upload.State = gallery.UploadAbandoned
		c.apply(func(tx *state.Tx) { state.Put(tx, new(upload)) })
		c.want(50, false)

		remove := func(n int) { c.must(c.bucket.Delete(t.Context(), c.packKey(epoch, n))) }
		remove(0)
		c.apply(func(tx *state.Tx) { state.Put(tx, &gallery.Repository{Key: key, Epoch: 1}) }) // garbage collection
		c.want(40, false)

		remove(1)
		c.apply(func(tx *state.Tx) { state.Put(tx, &gallery.Cluster{Version: feature.LeaseHistory, Generation: 1}) }) // a restore
		c.want(30, false)

		remove(2)
		time.Sleep(listAllInterval)
		c.want(20, false)

		c.write(c.grantLease(), 1)
		c.apply(func(tx *state.Tx) { state.Put(tx, &gallery.LeaseHistory{Repository: key, Since: tx.Index()}) })
		c.want(30, false)

		remove(3)
		c.apply(func(tx *state.Tx) {
			state.Delete(tx, &upload)
			state.Delete(tx, &gallery.Repository{Key: key})
		})
		c.want(20, false)
	})
}

func TestSlowOrFailingListingGivesANote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.write(c.grantLease(), 1)
		c.bucket.delay = time.Minute
		c.want(-1, true)
		c.want(-1, true)
		time.Sleep(time.Minute)
		c.want(10, false)

		c.bucket.delay = 0
		c.bucket.failure = blobstore.ErrUnavailable
		c.write(c.grantLease(), 1)
		c.want(10, true)
		c.want(10, true)
		if c.bucket.listings != 2 {
			t.Errorf("%d listings, want 2", c.bucket.listings)
		}
		c.bucket.failure = nil
		time.Sleep(failurePause)
		c.want(20, false)

		if _, err := c.meter.StoredBytes(t.Context(), "s", c.state.View().Index()+1); !errors.Is(err, gallery.ErrUnavailable) {
			t.Errorf("a node that is behind: %v", err)
		}
	})
}

// peers are the nodes of a half-upgraded cluster: a is unreachable, and b lacks the route.
type peers struct{ meter *Meter }

func (peers) Reaches(node gallery.NodeID) bool { return node != "a" }

func (p peers) StoredBytes(ctx context.Context, node gallery.NodeID, store gallery.StoreID, index uint64) (peer.StoredBytes, error) {
	if node != "c" || p.meter == nil {
		return peer.StoredBytes{}, gallery.ErrUnavailable
	}
	return p.meter.StoredBytes(ctx, store, index)
}

func TestReporter(t *testing.T) {
	c := newCluster(t)
	c.write(c.grantLease(), 3)
	c.apply(func(tx *state.Tx) {
		for id, s := range map[gallery.DiskID]gallery.ReplicaState{"whole": gallery.ReplicaCompleted, "pending": gallery.ReplicaUnknown} {
			state.Put(tx, &gallery.Disk{ID: id, Size: 1000, Data: 100})
			for slot := range 2 {
				state.Put(tx, &gallery.Replica{Key: gallery.ReplicaKey{Disk: id, Region: "a", Slot: slot}, Domain: key.Domain, Store: "s", State: s})
			}
		}
	})
	report := func(p peers) *v1.StoreUsage {
		stores := []v1.StoreStatus{{Store: v1.Store{ID: "s"}}}
		Reporter{Self: "d", State: nodetest.State(c.state.View), Peers: p, Roster: p}.AddUsage(t.Context(), stores)
		return stores[0].Usage
	}
	if u := report(peers{}); u.Stored != nil || u.Note == "" || u.ImageData != 100 {
		t.Errorf("without a node that measures: %+v", u)
	}
	if u := report(peers{c.meter}); u.Stored == nil || *u.Stored != 30 || u.Note != "" || u.ImageData != 100 {
		t.Errorf("got %+v", u)
	}
}
