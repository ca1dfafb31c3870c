package simulation

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/faults"
)

// A store stays in use while one of its two nodes can read it (L1).
func TestOneNodeLosesASharedStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "c1", "a1", "b1", "b2")
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		healthy, frozen, e := c.nodes[2], c.nodes[3], c.publishTo(cl, 1, "a", "b")

		thaw := make(chan struct{})
		frozen.life.Add(faults.Rule{Delay: time.Hour, Thaw: thaw})
		if p := c.awaitProblem(true, "store-reads", "b/main"); !strings.Contains(p.Detail, frozen.conf.Advertise) {
			t.Errorf("the problem does not name the node: %+v", p)
		}
		c.awaitReplica(0, e, "b", "Completed", "")
		c.publishTo(cl, 2, "a", "b")

		c.stop(healthy)
		c.awaitReplica(2*time.Minute, e, "b", "Failed", "StoreUnavailable")
		c.start(healthy)
		c.awaitReplica(time.Minute, e, "b", "Completed", "")
		close(thaw)
		c.awaitProblem(false, "store-reads", "b/main")
	})
}
