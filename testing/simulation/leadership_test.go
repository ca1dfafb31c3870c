package simulation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/simnet"
)

// seenIn returns the status that a region's node reports.
func (c *cluster) seenIn(region string) v1.Status {
	c.t.Helper()
	cl := c.client(region)
	defer cl.Close()
	status, err := cl.QueryStatus(c.t.Context(), v1.StatusQuery{Versions: v1.VersionsNone})
	c.require(err)
	return status
}

// electedTerms counts the terms in which any node has logged a leader.
func (c *cluster) electedTerms() int {
	terms := map[string]bool{}
	for _, m := range c.nodes {
		log, err := os.ReadFile(m.log.Name())
		c.require(err)
		for _, match := range regexp.MustCompile(`leader elected.* term=(\d+)`).FindAllSubmatch(log, -1) {
			terms[string(match[1])] = true
		}
	}
	return len(terms)
}

// awaitWritesIn requires a write through each region within one minute in all.
func (c *cluster) awaitWritesIn(regions ...string) {
	c.t.Helper()
	began := time.Now()
	for _, region := range regions {
		cl := c.client(region)
		defer cl.Close()
		c.await(time.Minute-time.Since(began), "a write in "+region, func() error { return c.largeWrite(cl) })
	}
	c.t.Logf("writes work after %v", time.Since(began))
}

func (c *cluster) problemIn(region, code string) v1.Problem {
	c.t.Helper()
	all := c.seenIn(region).Problems
	i := slices.IndexFunc(all, func(p v1.Problem) bool { return p.Code == code })
	if i < 0 {
		c.t.Fatalf("%s does not list %s: %+v", region, code, all)
	}
	return all[i]
}

func TestLeaderHandsOverOnceWhileALinkFlaps(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		first, last := c.nodes[0], c.nodes[2]
		c.net.Cut(first.ip, last.ip)
		c.awaitWritesIn("c", "a", "b")
		p := c.awaitProblem(true, "network", "a - c")
		if !strings.Contains(p.Detail, first.conf.Advertise) || !strings.Contains(p.Detail, last.conf.Advertise) {
			c.t.Errorf("the problem does not name both ends: %+v", p)
		}
		links, err := cl.RegionLinks(c.t.Context(), "c")
		c.require(err)
		var listed string
		for _, l := range links.Value {
			listed += fmt.Sprintln(l.Region, l.Peer, l.State, l.RTT > 0)
		}
		if listed != "a c down false\nc a down false\nb c up true\nc b up true\n" {
			c.t.Errorf("the links of c:\n%s", listed)
		}
		for range 2 {
			c.net.HealAll()
			c.awaitProblem(false, "network", "a - c")
			<-time.After(30 * time.Second)
			c.net.Cut(first.ip, last.ip)
			c.awaitProblem(true, "network", "a - c")
		}
		if terms := c.electedTerms(); terms != 2 {
			c.t.Errorf("%d elections, want the first and one handover", terms)
		}
	})
}

func TestLeaderBehindAClosedPortHandsOver(t *testing.T) {
	inThreeRegions(t, func(c *cluster, _ *client.Client) {
		for _, m := range c.nodes[1:] {
			c.net.Filter(m.ip, c.nodes[0].ip, simnet.Filter{DropStreams: true})
		}
		c.awaitWritesIn("b", "c")
		if store := c.awaitProblem(true, "store", "a/main"); store.CausedBy != c.problemIn("c", "link-down").ID {
			c.t.Errorf("the store is blamed for the link: %+v", store)
		}
		c.problemIn("c", "quorum-at-risk")
		if p := c.problemIn("a", "no-leader"); strings.Contains(p.Advice, "recover") || !strings.Contains(p.Detail, "has one") {
			c.t.Errorf("its peers have a leader: %+v", p)
		}

		cl := c.client("b")
		defer cl.Close()
		if err := cl.TransferLeadershipTo(c.t.Context(), "a"); !errors.Is(err, gallery.ErrNotAllowed) {
			c.t.Errorf("transfer to an unreachable voter: %v", err)
		}
		c.stop(c.nodes[1])
		c.stop(c.nodes[2])
		<-time.After(15 * time.Second)
		if p := c.problemIn("a", "no-leader"); !strings.Contains(p.Advice, "operator recover") {
			c.t.Errorf("the quorum is lost: %+v", p)
		}
	})
}

func TestTransferLeaderHappensOnce(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		ctx := c.t.Context()
		expect := func(elections int, transfer func(context.Context) error) (leader string) {
			c.t.Helper()
			before := c.electedTerms()
			c.require(transfer(ctx))
			leader = c.seenIn("a").Leader
			<-time.After(2 * time.Second)
			if got := c.electedTerms() - before; got != elections {
				c.t.Errorf("%d elections, want %d", got, elections)
			}
			return leader
		}
		for range 4 {
			if before := c.seenIn("a").Leader; expect(1, cl.TransferLeadership) == before {
				c.t.Error("the same node leads")
			}
		}
		c.require(cl.TransferLeadershipTo(ctx, "a"))
		for _, m := range slices.Backward(c.nodes) { // through the leader, a third node and the target
			transfer := func(ctx context.Context) error { return cl.TransferLeadershipTo(ctx, m.region) }
			if expect(1, transfer) != string(m.ID()) || expect(0, transfer) != string(m.ID()) {
				c.t.Errorf("%s does not lead", m.name)
			}
		}
		if err := cl.TransferLeadershipTo(ctx, "nowhere"); !errors.Is(err, gallery.ErrNotFound) {
			c.t.Errorf("an unknown target: %v", err)
		}
	})
}

func TestRemovedVoterIsKeptWhileTheQuorumNeedsIt(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		says := func(text string) func() error {
			return func() error {
				if err := c.nodes[1].Ready(); !strings.Contains(fmt.Sprint(err), text) {
					return fmt.Errorf("it says: %v", err)
				}
				return nil
			}
		}
		c.stop(c.nodes[2])
		c.require(cl.RemoveMember(c.t.Context(), "b"))
		<-time.After(20 * time.Second)
		c.require(says("keep it running")())
		c.start(c.nodes[2])
		c.await(2*time.Minute, "the advice to delete", says("delete its data"))
	})
}
