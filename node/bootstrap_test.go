package node

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestNoSecondClusterWhilePeersRun wipes the first node of a cluster that has no stores to recognize it by.
func TestNoSecondClusterWhilePeersRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t)
		c.must(c.nodes[0].Stop())
		<-time.After(time.Minute)

		wiped := c.start(1, map[string]string{"bootstrap": "true"})
		if err := wiped.Ready(); err == nil || !strings.Contains(err.Error(), "second cluster") {
			t.Errorf("the wiped node reports: %v", err)
		}
		if _, err := os.Stat(wiped.Dir().TokenFile()); err == nil {
			t.Error("the wiped node created an admin token")
		}
	})
}
