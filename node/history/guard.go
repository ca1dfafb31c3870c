// Package history decides whether a node may act on its state (invariant C11 in docs/development/invariants.md).
//
// A state becomes outdated without a command when a machine is reverted or copied, or when a removed node returns. The
// Guard collects evidence of other states from the heads of catalogs and from other nodes. Only evidence that is signed
// with the cluster secret is proof. A node that may still catch up holds its requests, and one that cannot is fenced.
package history

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"loggia/cluster/consensus"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/printable"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
)

const (
	// storeWait is how long after the start requests wait for the first reading of the stores' catalogs.
	storeWait = 5 * time.Second
	// catchUpWait is how long a node may lag behind a proof before it refuses requests instead of delaying them.
	catchUpWait   = 3 * time.Second
	pollInterval  = 20 * time.Millisecond
	retryInterval = time.Second
)

// State is the node's state machine. *machine.Machine implements it.
type State interface {
	View() *state.View
	TimeAt(index uint64) (time.Time, bool)
}

// Raft is the node's Raft log. *consensus.Node implements it.
type Raft interface {
	Leader() (id, address string, known bool)
	IsLeader() bool
	Servers() ([]consensus.Server, error)
	Lacks(consensus.Position) bool
	Fence(error)
}

// Reads passes read barriers. *raftclient.Reads implements it.
type Reads interface {
	raftclient.ReadBarrier
	Confirm(context.Context) bool
}

type Options struct {
	Client
	Address string   // the one that the node advertises
	Seeds   []string // cluster.join
	Stores  []string // the names of the configured stores
	Dir     string   // of the Raft log
	State   State
	Timeout time.Duration // of a dial to an address that may be silent
	Now     func() time.Time
	Log     *slog.Logger
}

// Guard owns the decision for one node. It is safe for concurrent use.
type Guard struct {
	o       Options
	started time.Time
	wake    schedule.Trigger

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	work   sync.WaitGroup

	attached chan struct{} // closed once Start has set the next three fields
	raft     Raft
	reads    Reads
	resumed  uint64        // the index of the state that the node has read from its disk
	checked  chan struct{} // closed when Start returns

	mu        sync.Mutex
	stopped   error
	evidence  map[source]*evidence
	unread    map[string]bool // the stores whose catalogs the node has not tried to read yet
	readUntil time.Time       // requests wait for those until then
	contacts  map[string]*contact
	nonces    map[string]bool // of this process's running requests
	unique    bool            // a peer has found this process at the node's address
}

// source says where a piece of evidence comes from: an object in a store, or the node at an address.
type source struct {
	kind         sourceKind
	name, object string
}

type sourceKind int

const (
	fromPeer     sourceKind = iota // a member's own state
	fromRestored                   // the state of a restored cluster that has the address of a member
	fromStore                      // the head of a catalog
	fromRelay                      // the head of a catalog that another member has read
)

// evidence is a state that another process has had. Only verdict and relayed change, under Guard.mu.
type evidence struct {
	source
	stamp
	witness string // for messages, as the subject of a sentence
	proof   bool   // it is signed
	seen    time.Time
	verdict verdict // final, unless it is behind
	relayed time.Time
}

// New returns a guard. The node calls Start once its Raft log is open, and Close in any case.
func New(o Options) *Guard {
	g := &Guard{
		o:        o,
		started:  o.Now(),
		wake:     schedule.NewTrigger(),
		attached: make(chan struct{}),
		checked:  make(chan struct{}),
		evidence: map[source]*evidence{},
		unread:   map[string]bool{},
		contacts: map[string]*contact{},
		nonces:   map[string]bool{},
	}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// Start asks the node's own address and its peers whether it may run, and waits for them up to Options.Timeout. If the
// node must not run, Start fences it and returns the reason.
func (g *Guard) Start(ctx context.Context, raft Raft, reads Reads) error {
	defer close(g.checked)
	v := g.o.State.View()
	g.raft = raft
	g.reads = reads
	g.resumed = v.Index()
	close(g.attached)
	member := v.Node(g.o.Self) != nil
	if member {
		g.askAtStart(ctx)
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if member {
		for _, name := range g.o.Stores {
			g.unread[name] = true
		}
		g.readUntil = time.Now().Add(storeWait)
	}
	g.spawnLocked(g.resolve)
	g.spawnLocked(g.askWithoutLeader)
	return g.stopped
}

// Close ends the guard's background work.
func (g *Guard) Close() {
	g.mu.Lock()
	g.cancel()
	g.mu.Unlock()
	g.work.Wait()
}

func (g *Guard) spawnLocked(f func()) {
	if g.ctx.Err() == nil {
		g.work.Go(f)
	}
}

// add judges new evidence, which replaces any from the same source.
func (g *Guard) add(e *evidence) {
	g.mu.Lock()
	defer g.mu.Unlock()
	e.seen = time.Now()
	if old := g.evidence[e.source]; old != nil && old.verdict == behind {
		e.seen = old.seen
	}
	e.verdict = behind
	g.evidence[e.source] = e
	if g.judgeLocked(e, false) == behind {
		g.wake.Poke()
	}
}

func (g *Guard) standpoint(other stamp, confirmed bool) standpoint {
	v := g.o.State.View()
	s := standpoint{stamp: stampOf(g.o.Self, v, gallery.MaxHistoryMarks), started: g.started, now: g.o.Now(), confirmed: confirmed}
	if other.Index <= s.Index {
		s.timeThen, _ = g.o.State.TimeAt(other.Index)
	}
	return s
}

// judgeLocked brings the verdict on a piece of evidence up to date, and stops the node if that is proof of a newer history.
func (g *Guard) judgeLocked(e *evidence, confirmed bool) verdict {
	if e.verdict != behind {
		return e.verdict
	}
	s := g.standpoint(e.stamp, confirmed)
	e.verdict = g.judge(s, e)
	if e.verdict != outdated {
		return e.verdict
	}

	// A follower that merely lacks entries has an intact state. It is its leader that has lost them.
	intact := e.Generation == s.Generation && e.Index > s.Index && !s.marksDiffer(e.stamp)
	switch {
	case !e.proof:
		e.verdict = foreign
	case g.supersededLocked():
		e.verdict = behind
	case intact && !g.raft.IsLeader():
		e.verdict = behind
		if time.Since(e.relayed) > contactInterval {
			e.relayed = time.Now()
			g.spawnLocked(func() { g.relay(e) })
		}
	default:
		g.stopOutdatedLocked(e, s.shared(e.stamp))
	}
	return e.verdict
}

func (g *Guard) judge(s standpoint, e *evidence) verdict {
	switch {
	case e.kind == fromStore, e.kind == fromRelay:
		return s.judgeHead(e.stamp)
	case e.Generation < s.Generation:
		return included
	case e.kind == fromRestored:
		if s.confirmed && s.ranAt(e.Time) { // this cluster was not lost, so the other one is a drill
			return foreign
		}
		return behind
	case g.o.State.View().Node(e.Node) == nil:
		return foreign
	case e.Generation > s.Generation:
		return behind
	case len(g.voters()) > 1:
		// Which of two different entries of one term is right is for the majority to say, when it compares state hashes.
		s.timeThen = time.Time{}
	}
	return s.judgePeer(e.stamp)
}

// supersededLocked reports whether a member has been recovered. That member is about to replace this node's state.
func (g *Guard) supersededLocked() bool {
	for _, e := range g.evidence {
		if e.kind == fromPeer && e.verdict == behind && e.Generation > g.generation() {
			return true
		}
	}
	return false
}

func (g *Guard) generation() uint64 {
	if c := g.o.State.View().Cluster(); c != nil {
		return c.Generation
	}
	return 0
}

// openLocked returns the evidence that the node has not caught up with.
func (g *Guard) openLocked() (open []*evidence) {
	for e := range maps.Values(g.evidence) {
		if g.judgeLocked(e, false) == behind {
			open = append(open, e)
		}
	}
	return open
}

// resolve passes read barriers while the node lags behind any evidence. What it lacks after a barrier is lost.
func (g *Guard) resolve() {
	for {
		g.mu.Lock()
		open := g.openLocked()
		g.mu.Unlock()

		var retry <-chan time.Time
		if len(open) > 0 {
			_, _, err := g.reads.Barrier(g.ctx, raftclient.Strong)
			g.mu.Lock()
			for _, e := range open {
				g.judgeLocked(e, err == nil)
			}
			g.mu.Unlock()
			retry = time.After(retryInterval)
		}
		select {
		case <-g.wake:
		case <-retry:
		case <-g.ctx.Done():
			return
		}
	}
}

var (
	errUnread  = errors.New("this node is reading the catalogs of its stores")
	errRemoved = errors.New("this node was removed from the cluster, and serves no more requests; use another node. " +
		"Keep it running until `loggia operator raft list-peers` no longer lists it there")
)

// hold returns why the node must not serve now, or nil. brief means that this is likely to end in a moment.
func (g *Guard) hold() (brief bool, reason error) {
	if g.hasLeft() {
		return false, errRemoved
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	open := slices.DeleteFunc(g.openLocked(), func(e *evidence) bool { return !g.holds(e) })
	switch {
	case g.stopped != nil:
		return false, g.stopped
	case len(open) > 0:
		e := slices.MinFunc(open, func(a, b *evidence) int { return a.seen.Compare(b.seen) })
		return time.Since(e.seen) < catchUpWait, e.holdReason()
	case len(g.unread) > 0 && time.Now().Before(g.readUntil):
		return true, errUnread
	}
	return false, nil
}

// holds reports whether the node must not serve while it lags behind a piece of evidence. Members are routinely ahead of
// each other, but none is ahead of its leader's log.
func (g *Guard) holds(e *evidence) bool {
	if e.kind != fromPeer || e.Generation > g.generation() {
		return e.proof
	}
	return g.raft.IsLeader() && g.raft.Lacks(e.position())
}

func (s stamp) position() consensus.Position { return consensus.Position{Index: s.Index, Term: s.Term} }

func (e *evidence) holdReason() error {
	if e.kind == fromRestored {
		return fmt.Errorf("this node holds downloads and writes, because %s belongs to a restored cluster that has replaced it. %s "+
			"If that cluster is a drill, stop it and restart this node", e.witness, joinAdvice)
	}
	return fmt.Errorf("this node holds downloads and writes, because %s has changes up to %s that it lacks. It continues once it "+
		"has caught up: check with `loggia status` that a quorum of voters is running", e.witness, printable.Time(e.Time))
}

// hasLeft reports whether the node has applied its own removal, and no longer receives Raft entries.
func (g *Guard) hasLeft() bool {
	c := g.o.State.View().Cluster()
	if c == nil || !slices.Contains(c.Removed, g.o.Self) {
		return false
	}
	_, _, hasLeader := g.raft.Leader()
	return !hasLeader || g.outOfRaft(g.o.Self)
}

func (g *Guard) outOfRaft(id gallery.NodeID) bool {
	servers, err := g.raft.Servers()
	return err == nil && !slices.ContainsFunc(servers, func(s consensus.Server) bool { return s.ID == string(id) })
}

// Held returns why the node refuses requests, or nil.
func (g *Guard) Held() error {
	if brief, reason := g.hold(); !brief {
		return reason
	}
	return nil
}

// Admit returns nil if the node may serve a request, and otherwise gallery.ErrUnavailable. It waits out a brief hold.
func (g *Guard) Admit(ctx context.Context) error {
	for {
		brief, reason := g.hold()
		if reason == nil {
			return nil
		}
		if !brief || backoff.Sleep(ctx, pollInterval) != nil {
			return &gallery.Error{Kind: gallery.ErrUnavailable, Message: reason.Error()}
		}
	}
}

// Await waits until nothing speaks against the node's state, or ctx ends. A removed node does not wait, because the
// others may need it to lead.
func (g *Guard) Await(ctx context.Context) error {
	for g.Admit(ctx) != nil && !g.hasLeft() {
		if err := backoff.Sleep(ctx, retryInterval); err != nil {
			return err
		}
	}
	return ctx.Err()
}
