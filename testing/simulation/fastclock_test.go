package simulation

import (
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore/memory"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/simnet"
)

// The time of a bubble never goes back, but each bubble starts at the same time. So the first one waits before it creates
// the cluster, and the second continues from that cluster's files.
func TestClusterThatWasCreatedWithAFastClock(t *testing.T) {
	const lead = 9 * time.Hour
	dir := t.TempDir()
	var old *cluster
	var e *entry
	objects := map[string]map[string]string{}
	synctest.Test(t, func(t *testing.T) {
		<-time.After(lead)
		old = found(t, 1, threeVoters...)
		old.prepare()
		old.asUserIn("a", func(cl *client.Client) { e = old.publishTo(cl, 1, "a", "b") })
		<-time.After(time.Minute)
		old.powerOff(old.nodes...)
		old.require(os.CopyFS(dir, os.DirFS(old.dir)))
		for name := range old.regions {
			objects[name] = old.objectsIn(name, "")
		}
	})

	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, net: simnet.New(1, distance), began: time.Now(), dir: dir, regions: map[string]*region{}}
		t.Cleanup(c.close)
		for name, stored := range objects {
			store := memory.New(time.Now, 1<<40)
			for key, object := range stored {
				c.require(store.Put(t.Context(), key, []byte(object)))
			}
			c.regions[name] = &region{store: faults.New(store), person: c.net.Host(net.IPv4(10, 0, 1, name[0]).String())}
		}
		for _, m := range old.nodes {
			m.host, m.conf.Data, m.conf.Backups.Directory = c.net.Host(m.ip), filepath.Join(dir, m.name), c.backups()
			m.conf.Encryption.KeyFile = filepath.Join(dir, m.region+".key")
			c.nodes = append(c.nodes, m)
			c.start(m)
		}
		c.keys(c.nodes[0].Dir())
		c.checkServes(c.nodes[1], e)
		c.checkUnharmed(c.nodes...)
		<-time.After(5 * time.Second)
		if ahead := time.Until(c.statusIn("a").ClusterTime); ahead.Abs() > time.Minute {
			t.Errorf("cluster time is %v ahead", ahead)
		}

		c.asUserIn("a", func(cl *client.Client) {
			token, err := cl.JoinToken(t.Context(), v1.JoinTokenRequest{Region: "c", Seat: "standby", TTL: "1h"})
			c.require(err)
			m := c.cloneMachine(c.nodes[2])
			c.require(os.RemoveAll(m.conf.Data))
			m.conf.Listen, m.conf.Gossip.Listen = m.ip+":"+apiPort, m.ip+":7946"
			m.conf.Advertise, m.conf.Gossip.Advertise, m.conf.Cluster.Token = m.conf.Listen, m.conf.Gossip.Listen, token.Token
			c.start(m)
			c.ready(m)
			c.checkServes(c.nodes[2], c.publishTo(cl, 2, "a", "b", "c"))
		})
		<-time.After(2 * time.Minute)
		if problems := c.statusIn("a").Problems; len(problems) > 0 {
			t.Errorf("problems: %+v", problems)
		}
	})
}

// Only a new cluster takes a clock that has gone back for the right one.
func TestOlderClusterKeepsItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := foundWith(t, 1, func(m *machine, _ *region) { m.skew = -60 * time.Hour }, "a1")
		m := c.nodes[0]
		for _, m.skew = range []time.Duration{-40 * time.Hour, -20 * time.Hour, 0, -5 * time.Hour} {
			c.restartAll(m)
			c.checkUnharmed(m)
		}
		<-time.After(10 * time.Second)
		if ahead := time.Until(c.statusIn("a").ClusterTime); ahead.Abs() > time.Minute {
			t.Errorf("cluster time has moved by %v", ahead)
		}
	})
}
