package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/data/stores"
	"loggia/node/health"
	"loggia/node/status"
)

// newMonitor returns the node's health monitor with all sources of problems. The problems that are derived from the
// cluster state are implemented in package status.
func (n *Node) newMonitor(p *parts) *health.Monitor {
	return health.New(health.Options{
		Self: n.id.Node,
		Local: []health.Source{
			n.progress,
			diskSpeed{n},
			openFiles{n},
			diskCacheHealth{n},
			&n.files,
			&n.dispute,
			heldState{n},
			&n.floor,
			p.exposure,
			p.region.keys,
			p.region.manager,
			stores.IndexHealth{Self: n.id.Node, Region: n.id.Region, State: n.machine, Repos: p.region.repos},
			p.region.cacheLock,
			p.region.uploads,
			p.region.catalogs,
			&status.StuckReplicas{Region: n.id.Region, State: n.machine, Own: p.region.live, Clock: n.clock},
		},
		Members: &status.MemberProblems{
			Self:    n.id.Node,
			Raft:    n.raft,
			State:   n.machine,
			Roster:  n.roster,
			Links:   n.links,
			Cluster: p.services.Cluster,
		},
		Cluster: status.StateProblems{State: p.observed, Metadata: p.services.Cluster, Roster: n.roster, Clock: n.clock},
		Reads:   n.reads,
		Raft:    n.raft,
		Roster:  n.roster,
		Peers:   n.peers,
		Log:     n.unlimitedLog.With("component", "health"),
	})
}

// problem returns a problem of this node.
func (n *Node) problem(kind *health.Kind, detail, advice string) v1.Problem {
	address := n.config.Advertise
	return kind.New(v1.Problem{Subject: address, Node: address, Region: string(n.id.Region), Detail: detail, Advice: advice})
}

const (
	// followerTimeout is how long a follower may be behind without receiving anything.
	followerTimeout = time.Minute
	// catchUpTime is how long a follower that has found a leader again may stay behind before that is a problem. The
	// leader's backoff alone can delay its entries by 10 seconds.
	catchUpTime = 30 * time.Second
	// commitWarning is how long a leader may be unable to commit before that is reported as a problem. If the stall
	// lasts longer, the leader eventually gives up its leadership.
	commitWarning   = 20 * time.Second
	linkTestTimeout = 10 * time.Second

	linkAdvice = "Check the network between the nodes for a wrong MTU, or a firewall or proxy that drops large packets."
)

// raftProgress detects a stalled leader or follower. It checks whether Raft entries are received and committed, because
// heartbeats can still pass a link that drops larger messages.
type raftProgress struct {
	n        *Node
	badLinks atomic.Value // string: the voters that failed the last link test; see testLinks

	lastLeaderless atomic.Pointer[time.Time] // of the checks for problems
}

// Stalled returns an error if this node is a follower that knows a leader, but for followerTimeout has neither received
// Raft entries nor had its state confirmed as current.
func (r *raftProgress) Stalled() error {
	leader, known := r.n.raft.Leader()
	idle := min(r.n.reads.Age(), time.Since(r.n.raft.raft.Progress().Received))
	if !known || leader == r.n.id.Node || idle < followerTimeout {
		return nil
	}
	return fmt.Errorf("the node in %s is behind: it has received heartbeats but no entries from the leader for %v",
		r.n.id.Region, idle.Round(time.Second))
}

// Leader implements fleet.Raft. A stalled node reports that it has no leader, because agents of all releases then
// switch to another node.
func (r *raftProgress) Leader() (gallery.NodeID, bool) {
	leader, known := r.n.raft.Leader()
	return leader, known && r.Stalled() == nil
}

// Problems implements health.Source.
func (r *raftProgress) Problems() (out []v1.Problem) {
	add := func(kind *health.Kind, detail string) {
		out = append(out, r.n.problem(kind, detail, linkAdvice))
	}
	_, known := r.n.raft.Leader()
	catchingUp := r.isCatchingUp(known, time.Now())
	if err := r.Stalled(); err != nil && !catchingUp {
		add(health.FollowerStalled, err.Error())
	}
	if stalled := r.n.raft.raft.Progress().Stalled; stalled >= commitWarning {
		add(health.LeaderStalled, fmt.Sprintf("writes fail: the leader in %s has committed nothing for %v", r.n.id.Region, stalled))
	}
	if voters, _ := r.badLinks.Load().(string); voters != "" {
		add(health.LinkStalled, fmt.Sprintf("the node in %s gave up its leadership, and its large messages do not reach %s",
			r.n.id.Region, voters))
	}
	return out
}

// isCatchingUp records whether the node knows a leader, and reports whether it has known none within catchUpTime. The
// outage then explains why it is behind.
func (r *raftProgress) isCatchingUp(leaderKnown bool, now time.Time) bool {
	if !leaderKnown {
		r.lastLeaderless.Store(&now)
	}
	last := r.lastLeaderless.Load()
	return last != nil && now.Sub(*last) < catchUpTime
}

// testLinks tests this node's network links to the other voters after it has given up leadership because it could not
// commit. It repeats the test until all links work. A follower sends the voters no large messages, so the fault would
// otherwise stay hidden until the node leads again.
func (r *raftProgress) testLinks(ctx context.Context) error {
	var cleared time.Time
	for backoff.Sleep(ctx, healthInterval) == nil {
		yielded := r.n.raft.raft.Progress().Yielded
		if !yielded.After(cleared) {
			continue
		}
		var bad []string
		for _, row := range r.n.machine.View().Nodes("") {
			if !row.Seat.Votes() || row.ID == r.n.id.Node {
				continue
			}
			bounded, cancel := context.WithTimeout(ctx, linkTestTimeout)
			if r.n.peers.TestLink(bounded, row.ID) != nil {
				bad = append(bad, row.Address)
			}
			cancel()
		}
		r.badLinks.Store(strings.Join(bad, ", "))
		if len(bad) == 0 {
			cleared = yielded
		}
	}
	return nil
}

// openFiles reports a process that has run out of file descriptors.
type openFiles struct{ n *Node }

// Problems implements health.Source.
func (o openFiles) Problems() []v1.Problem {
	f, err := os.Open(os.DevNull)
	if err == nil {
		f.Close()
	}
	if err = cmp.Or(o.n.port.AcceptError(), err); !errors.Is(err, syscall.EMFILE) && !errors.Is(err, syscall.ENFILE) {
		return nil
	}
	return []v1.Problem{o.n.problem(health.OpenFiles,
		fmt.Sprintf("the node in %s has too many open files, so connections and requests fail", o.n.id.Region),
		"Raise the limit of its process with prlimit, and LimitNOFILE in its systemd unit.")}
}
