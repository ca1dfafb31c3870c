package consensus

import (
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"loggia/internal/backoff"
)

const (
	progressInterval = time.Second
	// A leader yields when it has been unable to commit for commitTimeout. The timeout doubles with each yield, up to
	// maxYieldDoublings times, and returns to its start after yieldMemory without one.
	commitTimeout     = 3 * appendTimeout
	maxYieldDoublings = 4
	yieldMemory       = 30 * time.Minute
	// sitOutElections is how many election timeouts a leader that yields waits for a successor.
	sitOutElections = 15
	// maxAppendBytes limits the entries of one request, so that it meets appendTimeout on a link of 250 kbit/s.
	maxAppendBytes = 256 << 10
	// maxBuffered is more than the buffers of a stalled connection accept.
	maxBuffered = 8 << 20
)

var errYielding = errors.New("this node gives up its leadership, because it cannot commit")

// Progress says whether log entries are being replicated. Heartbeats cannot show that, because a faulty network link
// can deliver them and stall on anything larger.
type Progress struct {
	Received time.Time     // when the log last grew or snapshot data arrived, or else when the node started
	Stalled  time.Duration // how long this leader has come no closer to committing its pending entries
	Yielded  time.Time     // when this node last gave up its leadership for that reason
}

// Progress returns the progress of this node's log.
func (n *Node) Progress() Progress {
	return n.o.progress.update(func(*progress) {})
}

// progress is shared by a node and its transport.
type progress struct {
	mu sync.Mutex
	Progress
	sitOutUntil time.Time
	commit      uint64                         // at the last check; the index in a request may be older
	snapshots   map[raft.ServerID]snapshotMark // by receiver; "" is this node
}

// snapshotMark is how far any attempt to transfer a snapshot has come.
type snapshotMark struct {
	index uint64
	bytes int64
}

func (p *progress) update(change func(*progress)) Progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	change(p)
	return p.Progress
}

// refusal returns errYielding while a leader that has yielded waits for the other voters to elect a successor. During
// that time the transport sends no heartbeats and requests no votes, but the node still votes for others.
func (p *progress) refusal() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Now().Before(p.sitOutUntil) {
		return errYielding
	}
	return nil
}

// watchProgress makes a leader that cannot commit give up its leadership. A leadership transfer would need the stalled
// link, so the node stops sending heartbeats and lets its lease expire. The stall is measured in checks and not by the
// clock, because a process that was paused has not tried to commit during the pause.
func (n *Node) watchProgress() {
	var before Stats
	for yields := 0; backoff.Sleep(n.ctx, progressInterval) == nil; {
		now := n.Stats()
		leading := n.IsLeader()
		_, _, hasLeader := n.Leader()
		current := n.o.progress.update(func(p *progress) {
			p.commit = now.Commit
			if now.Last != before.Last {
				p.Received = time.Now()
			}
			p.Stalled += progressInterval
			stuck := now.Commit < now.Last && now.Commit == before.Commit && now.Term == before.Term
			if !leading || !stuck {
				p.Stalled = 0
			}
			if hasLeader && !leading {
				p.sitOutUntil = time.Time{}
			}
		})
		before = now

		if time.Since(current.Yielded) > yieldMemory {
			yields = 0
		}
		if current.Stalled < commitTimeout<<yields || !n.othersHaveQuorum() {
			continue
		}

		n.o.Logger.Warn("this leader cannot commit, and gives way to the other voters", "stalled", current.Stalled)
		yields = min(yields+1, maxYieldDoublings)
		until := time.Now().Add(sitOutElections * n.raft.ReloadableConfig().ElectionTimeout)
		n.o.progress.update(func(p *progress) {
			p.Stalled = 0
			p.Yielded = time.Now()
			p.sitOutUntil = until
		})
	}
}

// othersHaveQuorum reports whether the other voters that respond form a quorum without this node. They cannot count on
// its vote, because its log is longer than theirs.
func (n *Node) othersHaveQuorum() bool {
	responding, silent, _ := n.transferCandidates() // none after an error
	return 2*len(responding) > len(responding)+len(silent)+1
}

func (t *streamTransport) isVoter(id raft.ServerID) bool {
	return slices.ContainsFunc(t.status.servers(), func(s raft.Server) bool { return s.ID == id && s.Suffrage == raft.Voter })
}

// appendInParts sends an append in requests of at most maxAppendBytes. Raft limits only the number of entries, and would
// repeat a request that is too large for a slow link forever.
func (t *streamTransport) appendInParts(id raft.ServerID, target raft.ServerAddress,
	args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	for part, rest := *args, args.Entries; ; {
		if err := t.progress.refusal(); err != nil {
			return err
		}

		n := 0
		for size := 0; n < len(rest) && size <= maxAppendBytes-MaxCommand; n++ {
			size += len(rest[n].Data)
		}
		part.Entries = rest[:n]
		rest = rest[n:]
		part.LeaderCommitIndex = args.LeaderCommitIndex
		if len(rest) > 0 { // beyond this part, the follower's log may still hold conflicting entries
			part.LeaderCommitIndex = min(args.LeaderCommitIndex, rest[0].Index-1)
		}

		if err := t.NetworkTransport.AppendEntries(id, target, &part, resp); err != nil || !resp.Success || n == 0 {
			return err
		}

		last := part.Entries[n-1]
		// The next commit may be waiting for a voter that is catching up. Entries that it had already are no progress.
		if resp.LastLog < last.Index && t.isVoter(id) {
			t.progress.update(func(p *progress) {
				if args.PrevLogEntry <= p.commit {
					p.Stalled = 0
				}
			})
		}

		if len(rest) == 0 {
			return nil
		}
		part.PrevLogEntry = last.Index
		part.PrevLogTerm = last.Term
	}
}

// RequestPreVote implements raft.WithPreVote. Every election that is not a leadership transfer starts with it.
func (t *streamTransport) RequestPreVote(id raft.ServerID, target raft.ServerAddress,
	args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := t.progress.refusal(); err != nil {
		return err
	}
	return t.NetworkTransport.RequestPreVote(id, target, args, resp)
}

// InstallSnapshot implements raft.Transport.
func (t *streamTransport) InstallSnapshot(id raft.ServerID, target raft.ServerAddress,
	args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if t.isVoter(id) {
		data = &snapshotMeter{Reader: data, progress: t.progress, receiver: id, at: snapshotMark{index: args.LastLogIndex}}
	}
	return t.NetworkTransport.InstallSnapshot(id, target, args, resp, data)
}

// snapshotMeter counts the bytes of a snapshot as progress, except for the first ones that every failing attempt repeats.
type snapshotMeter struct {
	io.Reader
	progress *progress
	receiver raft.ServerID
	at       snapshotMark
}

func (m *snapshotMeter) Read(b []byte) (int, error) {
	n, err := m.Reader.Read(b)
	m.at.bytes += int64(n)
	m.progress.update(func(p *progress) {
		if best := p.snapshots[m.receiver]; n > 0 && (m.at.index != best.index || m.at.bytes > min(best.bytes, maxBuffered)) {
			p.snapshots[m.receiver] = m.at
			p.Received = time.Now()
			p.Stalled = 0
		}
	})
	return n, err
}
