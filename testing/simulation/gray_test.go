package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/simnet"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
)

// inThreeRegions runs a test in a cluster of three voters, of which a1 leads. cl is a client in region a.
func inThreeRegions(t *testing.T, test func(c *cluster, cl *client.Client)) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "a1", "b1", "c1")
		c.prepare()
		cl := c.client("a")
		defer cl.Close()
		c.await(time.Minute, "three voters", func() error {
			peers, err := cl.RaftPeers(t.Context())
			if len(peers.Value) < 3 || slices.ContainsFunc(peers.Value, func(p v1.RaftPeer) bool { return !p.Voter }) {
				return fmt.Errorf("%+v, %v", peers, err)
			}
			return nil
		})
		test(c, cl)
	})
}

// awaitProblem waits until a node that has no fault itself lists a problem, or no longer does.
func (c *cluster) awaitProblem(listed bool, kind, subject string) (p v1.Problem) {
	c.t.Helper()
	cl := c.client("c")
	defer cl.Close()
	for began := time.Now(); ; <-time.After(2 * time.Second) {
		status, err := cl.QueryStatus(c.t.Context(), v1.StatusQuery{Versions: v1.VersionsNone})
		c.require(err)
		i := slices.IndexFunc(status.Problems, func(p v1.Problem) bool { return p.Check == kind && p.Subject == subject })
		if i >= 0 {
			p = status.Problems[i]
		}
		if i >= 0 == listed {
			c.note("after %v, listed %v: %+v", time.Since(began), listed, p)
			return p
		}
		if time.Since(began) > 2*time.Minute {
			c.t.Fatalf("%s of %s should be listed: %v; got %+v", kind, subject, listed, status.Problems)
		}
	}
}

// checkNoAlarms asserts that the nodes have logged one election, and no problem whose line has none of the excuses.
func (c *cluster) checkNoAlarms(excuses ...string) {
	c.t.Helper()
	terms := map[string]bool{}
	for _, m := range c.nodes {
		log, err := os.ReadFile(m.log.Name())
		c.require(err)
		for _, line := range regexp.MustCompile(`.*problem began.*`).FindAllString(string(log), -1) {
			if !slices.ContainsFunc(excuses, func(excuse string) bool { return strings.Contains(line, excuse) }) {
				c.t.Error(line)
			}
		}
		for _, match := range regexp.MustCompile(`leader elected.* term=(\d+)`).FindAllSubmatch(log, -1) {
			terms[string(match[1])] = true
		}
	}
	if len(terms) != 1 {
		c.t.Errorf("leaders were elected in the terms %v", terms)
	}
}

// largeWrite commits an entry of 12 kB.
func (c *cluster) largeWrite(cl *client.Client) error {
	g := v1.Gallery{Name: "large", Tags: map[string]string{}}
	for i := range 48 {
		g.Tags[fmt.Sprint("k", i)] = strings.Repeat(uuid.NewString(), 7)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
	defer cancel()
	_, err := cl.PutGallery(ctx, g, client.Precondition{})
	return err
}

func TestGrayFollower(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		m := c.nodes[1]
		c.shapeLinks(m, wrongMTU, simnet.Shape{})
		c.require(c.largeWrite(cl))
		if p := c.awaitProblem(true, "follower", m.conf.Advertise); m.Ready() == nil || p.Since.IsZero() {
			c.t.Errorf("the node is ready, or the problem has no start: %+v", p)
		}
		c.shapeLinks(m, simnet.Shape{}, simnet.Shape{})
		c.awaitProblem(false, "follower", m.conf.Advertise)
		c.require(m.Ready())
		c.checkNoAlarms("kind=follower")
	})
}

func TestGrayStoppedRegion(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		m, e := c.nodes[1], c.publishTo(cl, 1, "a", "b")
		c.stop(m)
		node := c.awaitProblem(true, "gossip", m.conf.Advertise)
		quorum, store := c.awaitProblem(true, "quorum", "cluster"), c.awaitProblem(true, "store", "b/main")
		if quorum.CausedBy != node.ID || store.CausedBy != node.ID {
			c.t.Errorf("%+v and %+v do not follow from %+v", quorum, store, node)
		}
		status, err := cl.QueryStatus(c.t.Context(), v1.StatusQuery{})
		c.require(err)
		version := status.Versions[0]
		want := "&{[b] store b/main is unavailable: no node serves it: its node does not respond [a] Completed}"
		if status.Problems[0].ID != node.ID || version.State != "Failed" || fmt.Sprint(version.Outage) != want {
			c.t.Errorf("%+v, %s, %+v", status.Problems, version.State, version.Outage)
		}
		c.start(m)
		c.awaitProblem(false, "gossip", m.conf.Advertise)
		c.awaitReplica(time.Minute, e, "b", "Completed", "")
	})
}

func TestJoinsAndRestartsLogNoWarning(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		c.publishTo(cl, 1, "a", "b", "c")
		for _, m := range c.nodes {
			c.stop(m)
			<-time.After(10 * time.Second)
			c.start(m)
			c.await(time.Minute, "readiness", func() error { return m.Ready() })
			<-time.After(time.Minute)
		}
		for _, m := range c.nodes {
			log, err := os.ReadFile(m.log.Name())
			c.require(err)
			for _, line := range regexp.MustCompile(`.*level=(WARN|ERROR).*`).FindAllString(string(log), -1) {
				c.t.Error(line)
			}
		}
	})
}

func TestGrayLeader(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		m, other := c.nodes[0], c.client("b")
		defer other.Close()
		c.shapeLinks(m, simnet.Shape{}, wrongMTU)
		if c.largeWrite(cl) == nil {
			c.t.Fatal("the write passed the stalled links")
		}
		c.awaitProblem(true, "leader", m.conf.Advertise)
		c.await(30*time.Second, "a write", func() error { return c.largeWrite(other) })
		c.awaitProblem(true, "link", m.conf.Advertise)
		c.shapeLinks(m, simnet.Shape{}, simnet.Shape{})
		c.awaitProblem(false, "link", m.conf.Advertise)
	})
}

func TestGrayStore(t *testing.T) {
	for name, fault := range map[string]faults.Rule{
		"failing packs": {Op: faults.Get, Contains: "/p/", Err: blobstore.ErrUnavailable},
		"hanging packs": {Op: faults.Get, Contains: "/p/", Delay: 5 * time.Minute},
		"hanging":       {Delay: time.Minute, Err: blobstore.ErrUnavailable},
		"forbidden":     {Err: blobstore.ErrForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			inThreeRegions(t, func(c *cluster, cl *client.Client) {
				ctx, shared, single := c.t.Context(), c.publishTo(cl, 1, "a", "b"), c.publishTo(cl, 2, "a")
				c.regions["a"].store.Add(fault)
				c.require(c.same(ctx, cl, shared))
				c.awaitProblem(true, "store", "a/main")

				began := time.Now()
				if c.require(c.same(ctx, cl, shared)); time.Since(began) > 2*time.Second {
					c.t.Errorf("a pull waited %v for a store that is known to be down", time.Since(began))
				}
				if err := c.same(ctx, cl, single); !strings.Contains(fmt.Sprint(err), "store a/main") || time.Since(began) < 2*time.Minute {
					c.t.Errorf("after %v: %v", time.Since(began), err)
				}
				if fault.Contains == "" { // the node cannot even open it
					c.stop(c.nodes[0])
					c.start(c.nodes[0])
					c.await(30*time.Second, "pull after a restart", func() error { return c.same(ctx, cl, shared) })
				}

				c.regions["a"].store.Heal()
				c.awaitProblem(false, "store", "a/main")
				c.await(5*time.Second, "pull after the repair", func() error { return c.same(ctx, cl, single) })
				c.awaitReplica(0, single, "a", "Completed", "")
			})
		})
	}
}

func TestGrayReplication(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		c.shapeLinks(c.nodes[1], wrongMTU, simnet.Shape{})
		p := &person{c: c, region: "a", r: rand.New(rand.NewPCG(1, 1)), book: &book{}, targets: []string{"a", "b"}}
		c.require(p.publish(c.t.Context(), cl))
		first := c.awaitProblem(true, "replication", "b")
		<-time.After(8 * time.Minute)
		if later := c.awaitProblem(true, "replication", "b"); !later.Since.Equal(first.Since) {
			c.t.Errorf("a retry ended the problem: %+v, then %+v", first, later)
		}
		c.shapeLinks(c.nodes[1], simnet.Shape{}, simnet.Shape{})
		c.awaitProblem(false, "replication", "b")
		c.awaitReplica(time.Minute, p.book.versions[0], "b", "Completed", "")
	})
}

func TestGrayUploadAndCollection(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		ctx, e := c.t.Context(), c.publishTo(cl, 1, "a")
		disk := slices.Clone(e.disk)
		slices.Reverse(disk)
		request := v1.UploadRequest{ID: uuid.NewString(), Size: disk.Size()}
		_, _, err := cl.PublishDisk(ctx, func(context.Context, bool) (v1.UploadRequest, error) { return request, nil }, disk,
			publish.Options{Pool: buffer.New(32 << 20), Workers: 2, TempDir: c.dir}, func(string) {})
		c.require(err)
		if p := c.awaitProblem(true, "upload", "a/main"); !strings.HasSuffix(p.Advice, request.ID) {
			c.t.Errorf("%+v", p)
		}
		c.regions["a"].store.Add(faults.Rule{Op: faults.List, Err: blobstore.ErrForbidden})
		collect := func() error {
			_, err := cl.Collect(ctx, v1.CollectRequest{Region: "a"})
			return err
		}
		c.require(errors.Join(cl.AbandonUpload(ctx, request.ID), collect()))
		c.awaitProblem(false, "upload", "a/main")
		c.awaitProblem(true, "gc-stopped", "a/main")
		c.regions["a"].store.Heal()
		c.require(collect())
		c.awaitProblem(false, "gc-stopped", "a/main")
		c.require(c.same(ctx, cl, e))
	})
}
