package simulation

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/node"
	"loggia/node/config"
	"loggia/node/health"
	"loggia/node/recovery"
	"loggia/testing/harness/faults"
)

// drill is a cluster that is restored from a backup of a running one, at other addresses of the same network.
type drill struct {
	*cluster
	production *cluster
	version    *entry // in the regions a and b
}

func newDrill(t *testing.T) drill {
	c := found(t, 1, "a1", "b1")
	c.prepare()
	cl := c.client("a")
	defer cl.Close()
	d := drill{production: c, version: c.publishTo(cl, 1, "a", "b"),
		cluster: &cluster{t: t, net: c.net, began: c.began, dir: t.TempDir(), regions: map[string]*region{}}}
	t.Cleanup(d.close)
	for i, original := range c.nodes {
		m := &machine{name: "copy-" + original.name, region: original.region, ip: fmt.Sprintf("10.0.3.%d", i+1), conf: original.conf}
		m.host, m.conf.Data, m.conf.Backups = c.net.Host(m.ip), filepath.Join(d.dir, m.name), config.Backups{}
		m.conf.Listen, m.conf.Gossip.Listen = m.ip+":"+apiPort, fmt.Sprintf("%s:%d", m.ip, rumours)
		m.conf.Advertise, m.conf.Gossip.Advertise = m.conf.Listen, m.conf.Gossip.Listen
		shared := *c.regions[m.region]
		d.nodes, d.regions[m.region] = append(d.nodes, m), &shared
	}
	backup, err := cl.Backup(t.Context())
	c.require(err)
	defer backup.Close()
	_, err = node.Restore(d.nodes[0].conf, "simulated", backup, slog.New(slog.DiscardHandler), recovery.RestoreOptions{})
	c.require(err)
	return d
}

// copyStore gives the drill a copy of a region's store, at the same configured location.
func (d drill) copyStore(region string) {
	ctx, from, to := d.t.Context(), d.production.regions[region].store, memory.New(time.Now, 1<<40)
	d.require(from.List(ctx, "", "", func(i blobstore.Info) error {
		body, err := from.Get(ctx, i.Key, 0, -1)
		if err != nil {
			return err
		}
		defer body.Close()
		data, err := io.ReadAll(body)
		return errors.Join(err, to.Put(ctx, i.Key, data))
	}))
	d.regions[region].store = faults.New(to)
}

// joinSecond adds the node of region b to the restored cluster.
func (d drill) joinSecond() {
	d.keys(d.nodes[0].Dir())
	cl := d.client("a")
	defer cl.Close()
	token, err := cl.JoinToken(d.t.Context(), v1.JoinTokenRequest{Region: "b", Seat: "standby", TTL: "1h"})
	d.require(err)
	d.nodes[1].conf.Cluster.Join, d.nodes[1].conf.Cluster.Token = []string{d.nodes[0].conf.Advertise}, token.Token
	d.start(d.nodes[1])
}

// awaitStoreFault waits until a node's readiness, its log and the cluster's list of stores give a reason.
func (c *cluster) awaitStoreFault(limit time.Duration, m *machine, reason string) {
	c.t.Helper()
	cl := c.client(m.region)
	defer cl.Close()
	c.await(limit, m.name+" does not say "+reason, func() error {
		stores, err := cl.Stores(c.t.Context(), m.region)
		log, _ := os.ReadFile(m.log.Name())
		ready := fmt.Sprint(m.Ready())
		if err == nil && strings.Contains(stores.Value[0].Reason, reason) && strings.Contains(ready, reason) && bytes.Contains(log, []byte(reason)) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("readiness: %s; stores: %+v", ready, stores))
	})
}

// checkServes asserts that a node is ready and serves a version.
func (c *cluster) checkServes(m *machine, e *entry) {
	c.t.Helper()
	c.ready(m)
	cl := c.client(m.region)
	defer cl.Close()
	c.await(time.Minute, "pull from "+m.name, func() error { return c.same(c.t.Context(), cl, e) })
}

func TestDrillLeavesTheStoresOfProductionAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDrill(t)
		d.start(d.nodes[0])
		<-time.After(10 * time.Second)
		d.joinSecond()
		for i, m := range d.production.nodes { // one leads and one follows
			d.awaitStoreFault(time.Minute, d.nodes[i], fmt.Sprintf("node %s at %s confirms", m.ID(), m.conf.Advertise))
		}
		for _, m := range d.production.nodes {
			d.production.stop(m)
		}
		<-time.After(3 * time.Minute)
		for _, m := range d.production.nodes {
			d.production.start(m)
		}
		for _, m := range d.production.nodes {
			d.production.checkServes(m, d.version)
		}
	})
}

func TestDrillWithCopiesOfTheStores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDrill(t)
		d.copyStore("a")
		d.copyStore("b")
		d.start(d.nodes[0])
		d.ready(d.nodes[0])
		d.joinSecond()
		<-time.After(time.Minute)
		for i, m := range d.nodes {
			d.checkServes(m, d.version)
			d.production.checkServes(d.production.nodes[i], d.version)
		}
		for _, side := range []*cluster{d.cluster, d.production} {
			side.checkReports(health.RestoredCopy, "original has: none", "a")
			side.checkDoesNotReport(health.SplitCluster, "a")
		}
		d.powerOff(d.nodes...)
		<-time.After(time.Minute)
		d.production.checkDoesNotReport(health.RestoredCopy, "a", "b")
	})
}

func TestRestoreWhileTheOriginalIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDrill(t)
		d.production.stop(d.production.nodes[0])
		d.start(d.nodes[0])
		d.keys(d.nodes[0].Dir())
		d.checkServes(d.nodes[0], d.version)
		d.production.start(d.production.nodes[0])
		d.production.awaitStoreFault(time.Minute, d.production.nodes[0], "has taken it over")
	})
}

func TestOwnerNoticesThatACopyHasItsStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDrill(t)
		owner, restored := d.production.nodes[0], d.nodes[0]
		d.net.Cut(restored.ip, owner.ip)
		d.start(restored)
		d.ready(restored)
		d.production.awaitStoreFault(10*time.Second, owner, "has taken it over")
	})
}
