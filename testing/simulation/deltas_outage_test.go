package simulation

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/api/client"
	"loggia/blobstore"
	"loggia/internal/deltapolicy"
	"loggia/testing/harness/faults"
	"loggia/transfer/pack"
	"loggia/transfer/pull"
)

// The base is only in a store that is down. The new version has a second replica, and no other region has either.
func TestCachedDeltasOutliveTheStoreOfTheirBase(t *testing.T) {
	for _, second := range []string{"intact", "damaged", "known to be damaged"} {
		t.Run(second, func(t *testing.T) {
			withDeltaCluster(t, []string{deltapolicy.Always, deltapolicy.Always}, func(c *deltaCluster) {
				ctx, b := c.t.Context(), c.regions["b"]
				c.cl = c.client("b")
				defer c.cl.Close()
				base := c.publish(c.newDisk(2), "b")
				c.addStoreToB(1 << 40)
				e := c.begin(rebuilt(base.disk), "b")
				v, err := c.cl.Version(ctx, "g", "i", e.name, "")
				c.check(err)
				v.TargetRegions[0].ReplicaCount = 2
				_, err = c.cl.PutVersion(ctx, v, client.Precondition{})
				c.check(err)
				<-time.After(time.Minute)
				healthy := c.pull(e, base.disk, pull.DeltasAlways)
				if healthy.Wire > e.disk.Size()/4 {
					t.Fatalf("the first pull has cached no deltas: %+v", healthy)
				}

				b.store.Add(faults.Rule{Err: blobstore.ErrForbidden})
				defer b.store.Heal()
				c.awaitStoreOfB(time.Minute, "forbidden")
				if second != "intact" {
					c.deleteDataPacks(b.second)
				}
				if second == "known to be damaged" {
					c.awaitDamageInB(e)
				}
				if p := c.pull(e, base.disk, pull.DeltasAlways); p.Wire > healthy.Wire {
					t.Errorf("received %d bytes in the outage, and %d before it", p.Wire, healthy.Wire)
				}
			})
		})
	}
}

func (c *deltaCluster) deleteDataPacks(store blobstore.Store) {
	c.t.Helper()
	var keys []string
	c.check(store.List(c.t.Context(), "", "", func(i blobstore.Info) error {
		if strings.Contains(i.Key, "/"+string(byte(pack.Data))+"/") {
			keys = append(keys, i.Key)
		}
		return nil
	}))
	if len(keys) == 0 {
		c.t.Fatal("the store has no data pack")
	}
	for _, key := range keys {
		c.check(store.Delete(c.t.Context(), key))
	}
}

// awaitDamageInB pulls a version without a seed, so that the node finds the damage.
func (c *deltaCluster) awaitDamageInB(e *entry) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	if c.same(ctx, c.cl, e) == nil {
		c.t.Fatal("a pull succeeded without an intact replica")
	}
	c.await(time.Minute, "no replica is marked as damaged", func() error {
		s, err := c.cl.VersionStatus(c.t.Context(), "g", "i", e.name)
		c.check(err)
		for _, r := range s.Regions[0].Replicas {
			if r.Reason == "Damaged" {
				return nil
			}
		}
		return fmt.Errorf("%+v", s)
	})
}
