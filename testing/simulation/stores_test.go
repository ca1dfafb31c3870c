package simulation

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/gallery"
	"loggia/testing/harness/faults"
	"loggia/transfer/pack"
)

// loseStore restarts the nodes of m's region on a new, empty bucket.
func loseStore(c *cluster, m *machine, _ int) {
	c.regions[m.region].store = faults.New(memory.New(time.Now, 1<<40))
	for _, n := range c.nodes {
		if n.region == m.region {
			c.stop(n)
			c.start(n)
		}
	}
}

// removeLostStore follows the runbook. Only the versions that the cluster names may be unreadable afterwards.
func removeLostStore(c *cluster, m *machine, _ int) {
	cl := c.client(m.region)
	defer cl.Close()
	c.await(10*time.Minute, "remove the lost store", func() error {
		removed, err := cl.RemoveStore(c.t.Context(), m.region, "main", v1.StoreRemoval{Lost: true, Force: true})
		for _, name := range removed.LastCopies {
			c.lost = append(c.lost, path.Base(name))
		}
		return err
	})
	c.ready(m)
}

func (c *cluster) await(limit time.Duration, what string, ok func() error) {
	c.t.Helper()
	if err := c.within(limit, ok); err != nil {
		c.t.Fatalf("%s: %v", what, err)
	}
}

// awaitReplica waits until status shows the state and reason for a version's replica in a region.
func (c *cluster) awaitReplica(limit time.Duration, e *entry, region, state, reason string) {
	c.t.Helper()
	cl := c.client("b")
	defer cl.Close()
	c.await(limit, fmt.Sprintf("%s in %s is not %s %s", e.name, region, state, reason), func() error {
		s, err := cl.VersionStatus(c.t.Context(), "g", "i", e.name)
		if slices.ContainsFunc(s.Regions, func(r v1.RegionStatus) bool {
			return r.Region == region && r.Replicas[0].State == state && r.Replicas[0].Reason == reason
		}) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("%+v", s))
	})
}

// publishTo publishes a new disk in region a and waits for its replicas.
func (c *cluster) publishTo(cl *client.Client, serial int, targets ...string) *entry {
	c.t.Helper()
	p := &person{c: c, region: "a", r: rand.New(rand.NewPCG(1, uint64(serial))), book: &book{}, serial: serial, targets: targets}
	c.await(0, "publish", func() error { return p.publish(c.t.Context(), cl) })
	for _, region := range targets {
		c.awaitReplica(time.Minute, p.book.versions[0], region, "Completed", "")
	}
	return p.book.versions[0]
}

// eachObject calls fn for the objects of region a whose key is in the directory of a kind; 0 selects all.
func (c *cluster) eachObject(kind byte, fn func(s blobstore.Store, key string) error) {
	c.t.Helper()
	s := c.regions["a"].store
	var keys []string
	err := s.List(c.t.Context(), "", "", func(i blobstore.Info) error {
		if kind == 0 || strings.Contains(i.Key, "/"+string(kind)+"/") {
			keys = append(keys, i.Key)
		}
		return nil
	})
	for _, key := range keys {
		err = errors.Join(err, fn(s, key))
	}
	if err != nil || len(keys) == 0 {
		c.t.Fatalf("%d objects: %v", len(keys), err)
	}
}

func (c *cluster) corruptObject(s blobstore.Store, key string) error {
	body, err := s.Get(c.t.Context(), key, 0, -1)
	if err != nil {
		return err
	}
	defer body.Close()
	data, err := io.ReadAll(body)
	copy(data[len(data)/3:], "broken")
	return errors.Join(err, s.Put(c.t.Context(), key, data))
}

func (c *cluster) deleteObject(s blobstore.Store, key string) error {
	return s.Delete(c.t.Context(), key)
}

func TestLostStoreIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1")
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		shared, single := c.publishTo(cl, 1, "a", "b", "c"), c.publishTo(cl, 2, "a")

		c.stop(c.nodes[2])
		c.awaitReplica(2*time.Minute, shared, "c", "Failed", "StoreUnavailable")
		c.start(c.nodes[2])
		c.awaitReplica(time.Minute, shared, "c", "Completed", "")

		c.eachObject(0, c.deleteObject) // under the running node
		c.awaitReplica(time.Minute, shared, "a", "Failed", "StoreUnavailable")
		c.awaitStoreFault(5*time.Second, c.nodes[0], "does not hold the data") // known once the node has reopened the store
		p := &person{c: c, region: "a", r: rand.New(rand.NewPCG(1, 1))}
		if err := p.publish(t.Context(), cl); err == nil || !strings.Contains(err.Error(), "store remove a/main --lost") {
			t.Errorf("publish does not give the cause: %v", err)
		}
		_, err := cl.RemoveStore(t.Context(), "a", "main", v1.StoreRemoval{Lost: true})
		if !errors.Is(err, gallery.ErrInUse) || !strings.Contains(err.Error(), single.name) {
			t.Fatalf("removing the last copy of %s: %v", single.name, err)
		}
		removeLostStore(c, c.nodes[0], 0)
		if !slices.Equal(c.lost, []string{single.name}) {
			t.Errorf("reported as lost: %v", c.lost)
		}
		c.awaitReplica(time.Minute, shared, "a", "Completed", "")
		c.awaitReplica(time.Minute, single, "a", "Failed", "NoSource")

		loseStore(c, c.nodes[1], 0)
		removeLostStore(c, c.nodes[1], 0)
		c.checkAcknowledged(&book{versions: []*entry{shared}})
	})
}

func TestReadRepairsCorruption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1")
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		e := c.publishTo(cl, 1, "a", "b")
		pull := func() error { return c.same(t.Context(), cl, e) }
		for _, fault := range []struct {
			name  string
			kind  byte
			apply func(blobstore.Store, string) error
		}{
			{"corrupt data", byte(pack.Data), c.corruptObject},
			{"missing data", byte(pack.Data), c.deleteObject},
			{"corrupt manifest", byte(pack.Nodes), c.corruptObject},
			{"corrupt index", 'i', c.corruptObject},
		} {
			c.note("%s", fault.name)
			c.eachObject(fault.kind, fault.apply)
			cache := c.nodes[0].Dir().Cache()
			c.stop(c.nodes[0])
			c.await(0, "drop the cache", func() error { return os.RemoveAll(cache) })
			c.nodes[0].conf.Checks.Period = 0 // only the read can start a repair
			c.start(c.nodes[0])
			c.ready(c.nodes[0])

			c.regions["a"].store.Add(faults.Rule{Delay: 200 * time.Millisecond})
			c.await(0, "first pull", pull)
			c.await(0, "pull during the repair", pull)
			c.regions["a"].store.Heal()
			c.awaitReplica(time.Minute, e, "a", "Completed", "")
			c.checkAcknowledged(&book{versions: []*entry{e}})
		}

		e = c.publishTo(cl, 2, "a")
		c.eachObject(byte(pack.Data), c.corruptObject)
		if err := pull(); !errors.Is(err, gallery.ErrVerification) {
			t.Errorf("pull of a corrupt last copy: %v", err)
		}
		<-time.After(time.Minute)
		c.awaitReplica(0, e, "a", "Failed", "Damaged")
	})
}

// A publish sends again what a store has acknowledged and lost. It fails if the store loses everything (D1, D12).
func TestPublishToAStoreThatLosesWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1")
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		c.publishTo(cl, 1, "a")
		store, packs := c.regions["a"].store, ""
		c.eachObject(byte(pack.Data), func(_ blobstore.Store, key string) error {
			packs = key[:strings.Index(key, "/p/")+3]
			return nil
		})
		store.Add(faults.Rule{Op: faults.Put, Prefix: packs, Lost: true, Count: 2})
		c.require(c.same(t.Context(), cl, c.publishTo(cl, 2, "a")))

		store.Add(faults.Rule{Op: faults.Put, Prefix: packs, Lost: true})
		p := &person{c: c, region: "a", r: rand.New(rand.NewPCG(1, 3)), book: &book{}, serial: 3, targets: []string{"a"}}
		if err := p.publish(t.Context(), cl); !errors.Is(err, gallery.ErrVerification) || !strings.Contains(err.Error(), "keeps losing") {
			t.Errorf("got %v", err)
		}
	})
}

// A publish that finds a corrupt segment has the index rebuilt, and succeeds.
func TestPublishWithACorruptIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1")
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		first := c.publishTo(cl, 1, "a")
		c.eachObject('i', c.corruptObject)
		m, cache := c.nodes[0], c.nodes[0].Dir().Cache()
		c.stop(m)
		c.require(os.RemoveAll(cache))
		c.start(m)
		c.ready(m)
		c.require(c.same(t.Context(), cl, c.publishTo(cl, 2, "a")))
		c.require(c.same(t.Context(), cl, first))
	})
}
