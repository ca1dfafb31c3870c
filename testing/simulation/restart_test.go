package simulation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// restartWithoutQuorum kills every node and starts only m, which must serve at least the state it had.
func restartWithoutQuorum(c *cluster, m *machine, _ int) {
	c.ready(m)
	for _, other := range c.nodes {
		if other != m {
			c.kill(other)
		}
	}
	before := c.statusIn(m.region).Applied
	c.kill(m)
	c.start(m)
	if after := c.statusIn(m.region).Applied; after < before {
		c.t.Errorf("%s had applied index %d and serves index %d after a restart", m.name, before, after)
	}
}

func restoreQuorum(c *cluster, m *machine, _ int) {
	for _, other := range c.nodes {
		if other != m {
			c.start(other)
		}
	}
}

func (c *cluster) statusIn(region string) (status v1.Status) {
	c.t.Helper()
	cl := c.client(region)
	defer cl.Close()
	if err := c.within(time.Minute, func() (err error) {
		status, err = cl.Status(c.t.Context())
		return err
	}); err != nil {
		c.t.Errorf("status in %s: %v", region, err)
	}
	return status
}

// changeAddress kills or stops a node and gives it a new IP address. The old one drops all packets.
func changeAddress(c *cluster, m *machine, n int) {
	if n%2 == 0 {
		c.kill(m)
	} else {
		c.stop(m)
	}
	old := m.ip
	c.addressMu.Lock()
	c.moves++
	m.ip = fmt.Sprintf("10.1.%d.%d", c.moves/256, c.moves%256)
	c.addressMu.Unlock()
	m.host = c.net.Host(m.ip)
	c.net.Isolate(old)
	api, gossip := m.ip+":"+apiPort, fmt.Sprintf("%s:%d", m.ip, rumours)
	m.conf.Listen, m.conf.Advertise, m.conf.Gossip.Listen, m.conf.Gossip.Advertise = api, api, gossip, gossip
}

func changeAllAddresses(c *cluster, _ *machine, n int) {
	for _, m := range c.nodes {
		changeAddress(c, m, n)
	}
}

// startWithOneSeed starts every node with the first one as its only seed. The first one has none.
func startWithOneSeed(c *cluster, _ *machine, _ int) {
	for _, m := range c.nodes[1:] {
		m.conf.Cluster.Join = []string{c.nodes[0].conf.Advertise}
		c.start(m)
	}
	c.start(c.nodes[0])
	c.waitForAddresses()
}

// waitForAddresses waits until every node is ready and is listed at its current address.
func (c *cluster) waitForAddresses() {
	c.t.Helper()
	for _, m := range c.nodes {
		c.ready(m)
		if err := c.within(time.Minute, func() error {
			members := c.statusIn("a").Members
			if !slices.ContainsFunc(members, func(listed v1.Member) bool {
				return listed.ID == string(m.ID()) && listed.Address == m.conf.Advertise && listed.Alive == "alive"
			}) {
				return fmt.Errorf("%s is not alive at %s: %+v", m.name, m.conf.Advertise, members)
			}
			return nil
		}); err != nil {
			c.t.Error(err)
		}
	}
}

func TestRestartWithoutQuorumServesAppliedState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1")
		c.prepare()
		cl := c.client("c")
		defer cl.Close()
		publisher := &person{c: c, region: "c", r: rand.New(rand.NewPCG(1, 1)), book: &book{}}
		token, err := cl.CreateToken(t.Context(), v1.TokenRequest{Name: "revoked"})
		if err := errors.Join(err, publisher.publish(t.Context(), cl), cl.DeleteToken(t.Context(), token.ID)); err != nil {
			t.Fatal(err)
		}

		restartWithoutQuorum(c, c.nodes[2], 0)
		defer restoreQuorum(c, c.nodes[2], 0)
		if err := c.same(t.Context(), cl, publisher.book.kept()[0]); err != nil {
			t.Errorf("pull: %v", err)
		}
		began := time.Now()
		if _, err := cl.Versions(t.Context(), "g", "i"); err != nil || time.Since(began) >= 500*time.Millisecond {
			t.Errorf("a read took %v of virtual time: %v", time.Since(began), err)
		}
		c.token = token.Secret
		revoked := c.client("c")
		defer revoked.Close()
		if _, err := revoked.Versions(t.Context(), "g", "i"); !errors.Is(err, gallery.ErrUnauthenticated) {
			t.Errorf("read with a revoked token: %v", err)
		}
	})
}

func TestNodesRejoinAtNewAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1")
		c.prepare()
		<-time.After(10 * time.Second) // all three become voters
		for n, how := range []string{"kill", "stop"} {
			changeAddress(c, c.nodes[n], n)
			c.start(c.nodes[n])
			c.waitForAddresses()
			c.note("one node has moved after a %s", how)
			changeAllAddresses(c, nil, n)
			startWithOneSeed(c, nil, n)
			c.note("all nodes have moved after a %s", how)
		}
		publisher := &person{c: c, region: "b", r: rand.New(rand.NewPCG(1, 1)), book: &book{}}
		c.open([]*person{publisher})
		c.checkAcknowledged(publisher.book)
	})
}
