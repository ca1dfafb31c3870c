package node

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
)

func TestNodeWithAStaleNameIsReachedAtItsGossipAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t)
		join, err := c.client.JoinToken(t.Context(), v1.JoinTokenRequest{Region: "a", TTL: "1h"})
		c.must(err)
		n := c.start(4, map[string]string{"join": "10.0.0.1:7443", "token": join.Token})
		c.must(n.Stop())
		n = c.startIn(n.config.Data, 5, map[string]string{"join": "10.0.0.1:7443", "advertise": "stale.example:7443", "gossip-advertise": "10.0.0.5:7946"})
		<-time.After(15 * time.Second)
		c.must(n.Ready())
	})
}
