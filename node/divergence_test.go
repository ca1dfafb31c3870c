package node

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/digest"
)

func TestOnlyAMinorityHashIsOutvoted(t *testing.T) {
	// One letter per voter, the leader first: its hash, or "-" if it did not respond. This node has hash x.
	// A capital letter marks a copy.
	for voters, want := range map[string]hashVerdict{
		"x": hashConfirmed, "xxx": hashConfirmed, "xxy": hashConfirmed,
		"yxx": hashConfirmed, "yxx-x": hashConfirmed, // the leader is the odd one out
		"xyy": hashOutvoted, "yyx": hashOutvoted, "y": hashOutvoted, "-xyyy": hashOutvoted,
		"yx-": hashDisputed, "xy-": hashDisputed, "yyxx-": hashDisputed,
		"yx": hashOutvoted, "xy": hashDisputed, "yxz": hashOutvoted, // no majority is possible
		"x--": hashUnknown, "-": hashUnknown, "": hashUnknown,
		"yxY": hashDisputed, "xyX": hashDisputed, "YxY": hashDisputed, "yx-YY": hashDisputed, "Yx": hashDisputed,
		"yyX": hashOutvoted, "xxY": hashConfirmed, "XXX": hashConfirmed, "xX-": hashUnknown,
	} {
		poll := hashPoll{voters: len(voters), leader: "0", hashes: map[gallery.NodeID]digest.Digest{}, copies: map[gallery.NodeID]bool{}}
		for i, letter := range []byte(voters) {
			if letter != '-' {
				id := gallery.NodeID(rune('0' + i))
				poll.hashes[id], poll.copies[id] = digest.Of(bytes.ToLower([]byte{letter})), letter < 'a'
			}
		}
		if got := poll.verdict(digest.Of([]byte("x"))); got != want {
			t.Errorf("%q: verdict %d, want %d", voters, got, want)
		}
	}
}

func TestOnlyTheDivergedNodeStops(t *testing.T) {
	for name, onLeader := range map[string]bool{"leader": true, "follower": false, "follower ahead": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newSimulatedCluster(t)
				leader, _ := c.nodes[0].raft.Leader()
				odd := c.nodes[slices.IndexFunc(c.nodes, func(n *Node) bool { return (n.ID() == leader) == onLeader })]
				if name == "follower ahead" {
					// A new connection compares histories. The leader would learn that it lacks an applied entry, and stop (C11).
					c.refusing.Store(odd.config.Advertise, true)
				}
				c.diverge(odd)
				if name == "follower ahead" {
					entry, err := command.Encode(command.Header{Time: time.Now()}, &command.ExpiryHold{Reason: gallery.HoldOperator})
					c.must(err)
					index, term := odd.machine.Applied()
					odd.machine.Apply(index+50, term, entry)
				}
				<-time.After(3 * hashCheckInterval)
				synctest.Wait()

				for _, n := range c.nodes {
					select {
					case err := <-n.Fatal():
						if n != odd || !strings.Contains(err.Error(), "state differs from the other voters'") {
							t.Errorf("node %s stopped (%s has diverged): %v", n.ID(), odd.ID(), err)
						}
					default:
						if n == odd {
							t.Error("the diverged node still runs")
						}
					}
				}
				if _, err := c.client.PutGallery(t.Context(), v1.Gallery{Name: "later"}, client.Precondition{}); err != nil {
					t.Errorf("the other nodes accept no write: %v", err)
				}
			})
		})
	}
}

// The voters may be reverted ones that have stopped between the two requests, and this node may have the only right state.
func TestVotersOfUnknownHistoryOutvoteNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t)
		odd := c.nodes[1]
		view := odd.machine.View()
		_, err := odd.pollHashes(t.Context(), view.Index(), view.Hash()) // opens the connections
		c.must(err)
		odd.history.Close() // no comparison of histories succeeds from here on
		c.diverge(odd)
		<-time.After(3 * hashCheckInterval)
		synctest.Wait()

		select {
		case err := <-odd.Fatal():
			t.Errorf("the node stopped: %v", err)
		default:
		}
		if got := odd.dispute.Problems(); len(got) != 1 {
			t.Errorf("the difference raised the problems %v", got)
		}
	})
}

func TestCopyOfADivergedLeaderOutvotesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSimulatedCluster(t)
		leader, correct, copied := c.nodes[0], c.nodes[1], c.nodes[2]
		if copied.raft.raft.IsCopy() {
			t.Fatal("a node that agrees with all voters still counts as a copy")
		}
		install := func(to, from *Node) {
			var snapshot bytes.Buffer
			c.must(from.machine.Snapshot().Write(&snapshot))
			c.must(to.machine.Restore(&snapshot))
		}
		c.diverge(leader)
		c.must(os.WriteFile(filepath.Join(copied.dir.Raft(), "copied"), nil, 0o600))
		install(copied, leader)
		expect := func(problems int) {
			t.Helper()
			<-time.After(3 * hashCheckInterval)
			c.must(c.client.HoldExpiry(t.Context(), "a later write"))
			<-time.After(3 * hashCheckInterval)
			for i, n := range c.nodes {
				if got := n.dispute.Problems(); n.halt.get() != nil || len(got) != problems {
					t.Fatalf("node %d: problems %v, fatal error %v", i, got, n.halt.get())
				}
			}
		}
		expect(1)
		status, err := c.client.Status(t.Context())
		if c.must(err); !slices.ContainsFunc(status.Problems, func(p v1.Problem) bool { return p.Check == "divergence" }) {
			t.Errorf("the status lacks the dispute: %+v", status.Problems)
		}
		install(leader, correct)
		install(copied, correct)
		expect(0)
	})
}

// diverge commits an entry, and gives n the state that a different entry at that index would have produced.
func (c *simulatedCluster) diverge(n *Node) {
	copyState := func(to, from *machine.Machine) {
		var snapshot bytes.Buffer
		c.must(from.Snapshot().Write(&snapshot))
		c.must(to.Restore(&snapshot))
	}
	wrong := machine.New()
	copyState(wrong, n.machine)
	c.must(c.client.HoldExpiry(c.t.Context(), "committed"))
	<-time.After(time.Second)
	entry, err := command.Encode(command.Header{Time: time.Now()}, &command.ExpiryHold{Reason: gallery.HoldOperator, Detail: "other"})
	c.must(err)
	index, term := n.machine.Applied()
	result := wrong.Apply(index, term, entry).(command.Result)
	c.must(result.Failure())
	copyState(n.machine, wrong)
}
