package fleet

import (
	"encoding/pem"
	"slices"
	"testing"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/node/reach"
)

func strandedNames(hosts v1.StrandedHosts) (names []string) {
	for _, h := range hosts.Value {
		names = append(names, h.Name)
	}
	return names
}

// learn reports what a response has told, as an agent does.
func (a *agent) learn(told *v1.Connection) {
	a.report.Sequence++
	a.report.Connection = &v1.KnownConnection{}
	for _, address := range told.Addresses {
		a.report.Connection.Addresses = append(a.report.Connection.Addresses, address.URL)
	}
	for _, ca := range told.CAs {
		a.report.Connection.CAs = append(a.report.Connection.CAs, client.Fingerprint(ca))
	}
	a.sync(0)
	a.status()
}

func TestANewCAEndsTheWaitAndStrandsHostsUntilTheyReportIt(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a, old := c.addHost("a"), c.addHost("old")
		c.addHost("unseen")
		a.report.Connection = &v1.KnownConnection{}
		a.learn(a.sync(0).Connection)
		if old.sync(0).Connection != nil {
			t.Fatal("an old agent got a connection")
		}
		old.status()
		request := a.poll(0, 45)
		keys := c.View().Cluster().CurrentKeys()
		keys.Serial++
		keys.CA.Active = &gallery.SealedKey{Key: []byte("k")}
		keys.CA.Next = &gallery.SealedKey{Key: []byte("k"), Cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("new")})}
		c.Do(&command.ClusterSetKeys{Keys: keys})
		got := ended(request)
		if got.Connection == nil || len(got.Connection.CAs) != 2 {
			t.Fatalf("%+v, want two CAs at once", got)
		}
		if hosts := reach.WithoutCA(c.View(), keys.CA.Next); hosts.Total != 3 || hosts.Learning != 1 {
			t.Fatalf("before the report: %+v", hosts)
		}
		a.learn(got.Connection)
		if hosts := reach.WithoutCA(c.View(), keys.CA.Next); !slices.Equal(strandedNames(hosts), []string{"old", "unseen"}) {
			t.Fatalf("after the report: %+v", hosts)
		}
	})
}

func TestRemovingANodeStrandsTheHostsThatKnowNoOther(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		node := c.View().Node(controllertest.Node(100))
		a, old := c.addHost("a"), c.addHost("old")
		a.report.Connection = &v1.KnownConnection{}
		old.sync(0)
		for _, step := range []struct {
			own, want []string
		}{
			{nil, []string{"old"}},
			{[]string{"https://" + node.Address}, []string{"a", "old"}},
		} {
			a.host.Addresses = step.own
			c.Do(&command.HostPut{Host: a.host})
			if step.own == nil {
				other := *c.View().Node(controllertest.Node(1))
				other.Address = "192.0.2.7:7443"
				c.Do(&command.NodeUpdate{Node: other})
			} else if got := ended(a.poll(0, 45)); got.Connection == nil || len(got.Connection.Addresses) != 1 {
				t.Fatalf("%+v, want the host's own address at once", got)
			}
			a.learn(a.sync(0).Connection)
			if hosts := reach.WithoutNodes(c.View(), node.ID, ""); !slices.Equal(strandedNames(hosts), step.want) {
				t.Fatalf("with the addresses %q: %+v", step.own, hosts)
			}
		}
	})
}

func TestAnOldAgentKeepsItsRegionAtAnotherRegionsNode(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		a.sync(0)
		a.status()
		c.nodes[1].o.Region = "b"
		a.install("0.0.1").sync(1)
		if s := a.status(); s.Agent.Region != "a" || s.Images[0].Current != "0.0.1" {
			t.Fatalf("%+v", s)
		}
	})
}

func TestOnlyALongStayInAnotherRegionIsStored(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		a.report.Region, c.nodes[1].o.Region = "a", "b"
		stay := func(node, minutes int, want gallery.RegionName) {
			t.Helper()
			for range minutes {
				c.elapse(time.Minute)
				a.sync(node)
			}
			if got := a.status().Agent.ServedFrom; got != want {
				t.Fatalf("served from %q, want %q", got, want)
			}
		}
		stay(0, 1, "")
		if n := c.entriesDuring(func() { run(time.Hour, a) }); n > 0 {
			t.Errorf("a load balancer for both regions caused %d entries", n)
		}
		stay(1, 9, "")
		stay(1, 3, "b")
		c.elect(2)
		stay(1, 1, "b")
		stay(0, 1, "")
	})
}

func TestAReportIsPendingUntilItIsStored(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		a := c.addHost("a")
		a.report.Once = true
		for _, version := range []string{"0.0.1", "0.0.2"} {
			c.nodes[1].partitioned.Store(true)
			before := a.install(version).sync(1).Pending
			c.nodes[1].partitioned.Store(false)
			if a.expect(true, version); !before || a.sync(1).Pending {
				t.Fatalf("%s: pending before it was stored: %t", version, before)
			}
		}
	})
}
