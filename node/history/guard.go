// Package history decides whether a node may act on its state (invariant C11 in docs/development/invariants.md).
//
// A state becomes outdated without a command when a machine is reverted or copied, or when a removed node returns. The
// Guard collects evidence of other states from the heads of catalogs and from other nodes. Only evidence that is signed
// with the cluster secret is proof. A node that may still catch up holds its requests, and one that cannot is fenced.
package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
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
	// A hold becomes a problem after leaderWait without a leader, and after catchUpLimit with one. After a node's restart,
	// the leader's backoff alone can delay its entries by 10 seconds.
	leaderWait   = 15 * time.Second
	catchUpLimit = time.Minute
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

	// Former has the addresses of the members in the backup, if the cluster was restored with the generation RestoredAt.
	Former     []string
	RestoredAt uint64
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

	uptime    uptime
	record    atomic.Pointer[recoveryRecord] // never nil
	recording sync.Mutex                     // serializes changes of record

	mu        sync.Mutex
	stopped   error
	evidence  map[source]*evidence
	unread    map[string]bool // the stores whose catalogs the node has not tried to read yet
	readUntil time.Time       // requests wait for those until then
	contacts  map[string]*contact
	invited   map[string]bool  // the addresses that the node knows only because a successor has dialed it
	rivals    map[string]rival // by address
	nonces    map[string]bool  // of this process's running requests
	unique    bool             // a peer has found this process at the node's address
}

// source says where a piece of evidence comes from: an object in a store, or the node at an address.
type source struct {
	kind         sourceKind
	name, object string
}

func (s source) compare(other source) int { return cmp.Compare(s.name, other.name) }

type sourceKind int

const (
	fromPeer  sourceKind = iota // a node's own state
	fromStore                   // the head of a catalog
	fromRelay                   // the head of a catalog that another member has read
)

// evidence is a state that another process has had. The fields from seen on change under Guard.mu.
type evidence struct {
	source
	stamp
	reporter string // for messages, as the subject of a sentence
	proof    bool   // it is signed
	uptime   spans  // of a member

	// These fields are set only for a peer with a later generation.
	successor *successor
	removed   bool // it does not count this node as a member
	invited   bool // see Guard.invited

	seen       time.Time
	verdict    verdict // unless it is behind, it is final within the node's generation
	judgedIn   uint64  // that generation
	confirmed  bool    // a read barrier has not brought the node up to it
	assessment assessment
	relayed    time.Time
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
		invited:  map[string]bool{},
		rivals:   map[string]rival{},
		nonces:   map[string]bool{},
	}
	g.uptime.add(readSigned[spans](o.Secret, o.Dir, uptimeFile), g.started)
	g.record.Store(new(o.readRecovery(o.Dir)))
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
		if err := g.checkRecord(); err != nil {
			return err
		}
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
	for _, e := range g.openLocked() {
		if e.awaitsFence() && g.wasDownAsVoter(e) {
			g.stopRemovedLocked(e.name)
		}
	}
	g.spawnLocked(g.resolve)
	g.spawnLocked(g.askPeriodically)
	g.spawnLocked(g.recordUptime)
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
	e.verdict = behind
	old := g.evidence[e.source]
	g.evidence[e.source] = e
	if g.judgeLocked(e, false) != behind {
		return
	}
	if old != nil && old.verdict == behind {
		e.seen = old.seen
	}
	g.wake.Poke()
}

func (g *Guard) standpoint(other stamp, confirmed bool) standpoint {
	v := g.o.State.View()
	s := standpoint{stamp: stampOf(g.o.Self, v, gallery.MaxHistoryMarks), started: g.started, now: g.o.Now(), confirmed: confirmed}
	s.uptime = g.currentUptime()
	if c := v.Cluster(); c != nil {
		s.removed = c.Removed
	}
	if other.Index <= s.Index {
		s.timeThen, _ = g.o.State.TimeAt(other.Index)
	}
	return s
}

// judgeLocked brings the verdict on a piece of evidence up to date, and stops the node if that is proof of a newer history.
func (g *Guard) judgeLocked(e *evidence, confirmed bool) verdict {
	if e.verdict != behind && e.judgedIn == g.generation() {
		return e.verdict
	}
	if e.verdict != behind {
		e.seen = time.Now()
	}
	s := g.standpoint(e.stamp, confirmed)
	e.judgedIn = s.Generation
	e.confirmed = e.confirmed || confirmed
	e.verdict = g.judge(s, e)
	if e.verdict == included {
		g.uptime.add(e.uptime, s.now)
	}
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
	case e.Generation > s.Generation:
		e.assessment = g.assessLocked(e.successor, e.invited)
		if e.assessment.Continues {
			return beside
		}
		return behind
	case g.o.State.View().Node(e.Node) == nil:
		return foreign
	case len(g.voters()) > 1:
		// Which of two different entries of one term is right is for the majority to say, when it compares state hashes.
		s.timeThen = time.Time{}
	}
	return s.judgePeer(e.stamp)
}

// supersededLocked reports whether a member has been recovered. That member is about to replace this node's state.
func (g *Guard) supersededLocked() bool {
	for _, e := range g.evidence {
		if e.verdict == behind && e.successor != nil && !e.removed && e.Generation > g.generation() {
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

// holdLevel says how far a hold has gone.
type holdLevel int

const (
	delaying holdLevel = iota // it is likely to end in a moment, so requests wait
	refusing                  // the node may be catching up, or a Split explains the hold
	lasting                   // the node's state is outdated
)

// hold returns why the node must not serve now, or nil.
func (g *Guard) hold() (holdLevel, error) {
	if g.hasLeft() {
		return lasting, errRemoved
	}
	heldBy := g.recordOf(g.generation()).HeldBy
	g.mu.Lock()
	defer g.mu.Unlock()
	open := slices.DeleteFunc(g.openLocked(), func(e *evidence) bool { return !g.holds(e) })
	switch {
	case g.stopped != nil:
		return lasting, g.stopped
	case heldBy != nil:
		return refusing, heldBy.holdReason()
	case len(open) > 0:
		e := slices.MinFunc(open, func(a, b *evidence) int { return a.seen.Compare(b.seen) })
		return g.levelOf(e), e.holdReason()
	case len(g.unread) > 0 && time.Now().Before(g.readUntil):
		return delaying, errUnread
	}
	return delaying, nil
}

func (g *Guard) levelOf(e *evidence) holdLevel {
	limit := leaderWait
	if _, _, known := g.raft.Leader(); known {
		limit = catchUpLimit
	}
	switch age := time.Since(e.seen); {
	case age < catchUpWait:
		return delaying
	case e.confirmed, e.removed, age >= limit:
		return lasting
	}
	return refusing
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
	if e.removed && e.successor.Node != "" {
		return fmt.Errorf("this node holds downloads and writes, because a recovery has removed it, as %s confirms. It continues if "+
			"it reaches a quorum that was running during that recovery. %s", e.reporter, joinAdvice)
	}
	if e.removed {
		return fmt.Errorf("this node holds downloads and writes, because %s belongs to a restored cluster that has replaced it. %s "+
			"If that cluster is a drill, stop it and restart this node", e.reporter, joinAdvice)
	}
	return fmt.Errorf("this node holds downloads and writes, because %s has changes up to %s that it lacks. It continues once it "+
		"has caught up: check with `loggia status` that a quorum of voters is running", e.reporter, printable.Time(e.Time))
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
	if level, reason := g.hold(); level >= refusing {
		return reason
	}
	return nil
}

// Outdated is like Held, but returns nil while the node may just be catching up, and for a hold that Split reports.
func (g *Guard) Outdated() error {
	if level, reason := g.hold(); level == lasting {
		return reason
	}
	return nil
}

// Admit returns nil if the node may serve a request, and otherwise gallery.ErrUnavailable. It waits out a brief hold.
func (g *Guard) Admit(ctx context.Context) error {
	for {
		level, reason := g.hold()
		if reason == nil {
			return nil
		}
		if level >= refusing || backoff.Sleep(ctx, pollInterval) != nil {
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
