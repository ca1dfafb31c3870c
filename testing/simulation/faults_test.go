package simulation

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/simnet"
)

// mishap is a fault of a node or of its region's store, together with its repair.
type mishap struct {
	name  string
	begin func(c *cluster, m *machine, n int)
	end   func(c *cluster, m *machine, n int)
}

const storeLoss = "loses its store"

var mishaps = []mishap{
	{"is cut off", func(c *cluster, m *machine, _ int) { c.net.Isolate(m.ip) }, func(c *cluster, m *machine, _ int) { c.net.Rise(m.ip) }},
	{"does not hear one of the others", func(c *cluster, m *machine, n int) { c.net.Cut(m.ip, c.beside(m, n).ip) }, func(c *cluster, m *machine, n int) { c.net.Heal(m.ip, c.beside(m, n).ip) }},
	{"is killed", func(c *cluster, m *machine, _ int) { c.kill(m) }, func(c *cluster, m *machine, _ int) { c.start(m) }},
	{"is stopped", func(c *cluster, m *machine, _ int) { c.stop(m) }, func(c *cluster, m *machine, _ int) { c.start(m) }},
	{storeLoss, loseStore, removeLostStore},
	{"restarts without quorum", restartWithoutQuorum, restoreQuorum},
	{"changes its address", changeAddress, func(c *cluster, m *machine, _ int) { c.start(m); c.waitForAddresses() }},
	{"and all others change their addresses", changeAllAddresses, startWithOneSeed},
	{"has a store that fails", func(c *cluster, m *machine, n int) {
		c.regions[m.region].store.Add(faults.Rule{Err: storeErrors[n%len(storeErrors)], Late: n >= 50})
	}, mendStore},
	{"has a store that is slow", func(c *cluster, m *machine, n int) {
		c.regions[m.region].store.Add(faults.Rule{Delay: time.Duration(n%10) * time.Second})
	}, mendStore},
	{"has a store that fails to read packs", func(c *cluster, m *machine, _ int) {
		c.regions[m.region].store.Add(faults.Rule{Op: faults.Get, Contains: "/p/", Err: blobstore.ErrUnavailable})
	}, mendStore},
	{"has links that stall on large messages", func(c *cluster, m *machine, _ int) { c.shapeLinks(m, wrongMTU, wrongMTU) },
		func(c *cluster, m *machine, _ int) { c.shapeLinks(m, simnet.Shape{}, simnet.Shape{}) }},
}

// wrongMTU passes heartbeats and TLS handshakes.
var wrongMTU = simnet.Shape{Burst: 8000}

// shapeLinks degrades the links between a node and the other nodes.
func (c *cluster) shapeLinks(m *machine, in, out simnet.Shape) {
	for _, other := range c.nodes {
		if other != m {
			c.net.Shape(other.ip, m.ip, in)
			c.net.Shape(m.ip, other.ip, out)
		}
	}
}

func mendStore(c *cluster, m *machine, _ int) { c.regions[m.region].store.Heal() }

// beside returns another node.
func (c *cluster) beside(m *machine, n int) *machine {
	return c.nodes[(slices.Index(c.nodes, m)+1+n%max(1, len(c.nodes)-1))%len(c.nodes)]
}

// injectFaults injects faults one at a time, and repairs each after a while.
func (c *cluster) injectFaults(r *rand.Rand, times int) {
	for range times {
		<-time.After(time.Duration(r.IntN(300)) * time.Second)
		one, lasts, m, n := c.nodes[r.IntN(len(c.nodes))], time.Duration(1+r.IntN(120))*time.Second, mishaps[r.IntN(len(mishaps))], r.IntN(100)
		c.note("%s %s for %v", one.name, m.name, lasts)
		m.begin(c, one, n)
		<-time.After(lasts)
		m.end(c, one, n)
	}
}

// storeErrors are the errors that a failing store can return for every call.
var storeErrors = []error{blobstore.ErrUnavailable, blobstore.ErrThrottled, blobstore.ErrForbidden, blobstore.ErrFull}

// kill simulates SIGKILL. The node's earlier writes remain, and its later actions have no visible effect.
func (c *cluster) kill(m *machine) {
	c.t.Helper()
	synctest.Wait()
	data := filepath.Join(c.dir, m.name)
	kept := data + ".kept"
	if err := os.CopyFS(kept, os.DirFS(data)); err != nil {
		c.t.Fatal(err)
	}
	m.life.Add(faults.Rule{Err: errDead})
	c.net.Fall(m.ip)
	_ = m.Stop()
	m.log.Close()
	c.lastStop.Store(time.Now().UnixNano())
	if err := errors.Join(os.RemoveAll(data), os.Rename(kept, data)); err != nil {
		c.t.Fatal(err)
	}
	c.net.Rise(m.ip)
}

var errDead = errors.New("nobody is there any more")
