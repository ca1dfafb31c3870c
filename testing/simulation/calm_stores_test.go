//go:build full

package simulation

import (
	"context"
	"testing"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/node/health"
	"loggia/testing/harness/faults"
)

const redundancyReturns property = "a passing fault leaves no lasting loss of redundancy"

// reopenLimit is the documented minute between attempts to open a store, and some time for the attempt.
const reopenLimit = time.Minute + 10*time.Second

// storeFault is a passing fault of the second store of region b.
type storeFault struct {
	name    string
	rule    faults.Rule
	restart bool // the nodes restart meanwhile, and cannot open the store
}

var storeFaults = []storeFault{
	{name: "denies writes", rule: faults.Rule{Op: faults.Put, Err: blobstore.ErrForbidden}},
	{name: "is over its quota", rule: faults.Rule{Op: faults.Put, Err: blobstore.ErrFull}},
	{name: "fails writes", rule: faults.Rule{Op: faults.Put, Err: blobstore.ErrUnavailable}},
	{name: "is down", rule: faults.Rule{Err: blobstore.ErrUnavailable}},
	{name: "loses its nodes", rule: faults.Rule{Err: blobstore.ErrUnavailable}, restart: true},
}

func TestCalmStoreFaultsKeepReplicasApart(t *testing.T) {
	withCalm(t, 1, [][]string{{"a1", "b1"}}, func(c *calm) { c.runStoreFaults(storeFaults...) })
}

// runStoreFaults gives region b a second store. During each fault, a version requests 2 replicas there.
func (c *calm) runStoreFaults(list ...storeFault) {
	store := faults.New(memory.New(time.Now, 1<<40))
	c.regions["b"].second = store
	for _, m := range c.nodesOf("b") {
		second := m.conf.Stores[0]
		second.Name, second.Path = "second", "/second"
		m.conf.Stores = append(m.conf.Stores, second)
	}
	c.findRoles()
	c.upgrade()()
	c.awaitQuiet()

	for _, f := range list {
		c.note("EVENT: the second store of b %s", f.name)
		endFault := c.alarms.expect(func(s sighting) bool {
			return s.Store == "b/second" || s.is(health.ReplicationStuck, health.CatalogBehind)
		})
		v := c.publishIn("a", v1.Version{Image: c.newImage(), Name: stableVersion}, c.randomBytes(64<<10))
		store.Add(f.rule)
		if f.restart {
			for _, m := range c.nodesOf("b") {
				c.findRoles()
				c.restart(m)()
				c.pause(30, 30)
			}
		}
		c.update("request 2 replicas", func(ctx context.Context, s *session) error {
			patch := v1.VersionPatch{TargetRegions: &[]v1.TargetRegion{{Name: "a"}, {Name: "b", ReplicaCount: 2}}}
			_, err := s.PatchVersion(ctx, v.Gallery, v.Image, v.Name, patch, client.Precondition{})
			return err
		})
		c.pause(5, 60)
		c.checkStoreViews(c.nodes[0])
		store.Heal()
		if f.restart {
			c.awaitReopening("b")
		}
		c.awaitSeparate(v, "b")
		endFault()
		c.awaitQuiet()
	}
}

// awaitReopening requires that all nodes of a region are ready after their next attempt to open a store that has returned.
func (c *calm) awaitReopening(region string) {
	deadline := time.Now().Add(reopenLimit)
	for _, m := range c.nodesOf(region) {
		if err := c.within(time.Until(deadline), m.Ready); err != nil {
			c.violate(nodesRun, "%s is not ready: %v", m.name, err)
		}
	}
}

// awaitSeparate requires that a version gets complete replicas in 2 stores of a region, without an operator.
func (c *calm) awaitSeparate(v v1.Version, region string) {
	separate := func(ctx context.Context, s *session) error {
		status, err := s.VersionStatus(ctx, v.Gallery, v.Image, v.Name)
		stores := map[string]bool{}
		for _, in := range status.Regions {
			for _, r := range in.Replicas {
				if in.Region == region && r.State == "Completed" {
					stores[r.Store] = true
				}
			}
		}
		return errUnless(err, len(stores) == 2, stores)
	}
	if err := c.within(bulkLimit, func() error { return c.try(c.operator, c.nodes[0], separate) }); err != nil {
		c.violate(redundancyReturns, "%v", err)
	}
}
