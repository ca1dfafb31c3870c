// Package consensus runs one node's part of the Raft log, and applies the log to a state machine.
package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"loggia/internal/logbridge"
)

// Node is one member of the Raft cluster. It is safe for concurrent use.
type Node struct {
	o         Options
	raft      *raft.Raft
	stores    *stores
	transport io.Closer
	observer  *raft.Observer
	resumed   bool

	ctx  context.Context // ends with Close
	stop context.CancelFunc
	work sync.WaitGroup

	mu      sync.Mutex
	closing bool // no new goroutines may start
	lead    leadership
	failing map[string]bool // voters that do not respond to this leader's heartbeats
	changed chan struct{}   // closed and replaced when the leader changes
	rounds  rounds

	timedOut map[raft.ServerID]transferAttempt // each voter's last leadership transfer that timed out; guarded by mu
}

// leadership is Raft's latest notification of whether this node leads. Every notification increments epoch, because two
// consecutive "leader" notifications mean that leadership was lost and regained.
type leadership struct {
	leading bool
	epoch   uint64
}

// Log and snapshot settings.
const (
	maxAppend         = 256 // entries per append request
	snapshotEvery     = 2 * time.Minute
	snapshotThreshold = 8192
	trailing          = 10240
)

// Open starts the node from its directory. A node without state waits for Bootstrap, or for a leader to add it.
func Open(_ context.Context, o Options) (*Node, error) {
	conf := raft.DefaultConfig()
	timings(o.RTT, conf)
	notify := make(chan bool, 16)
	conf.LocalID = raft.ServerID(o.NodeID)
	conf.NotifyCh = notify
	conf.Logger = logbridge.HC(o.Logger)
	conf.MaxAppendEntries = maxAppend
	conf.TrailingLogs = trailing
	conf.SnapshotInterval = snapshotEvery
	conf.SnapshotThreshold = snapshotThreshold
	conf.ShutdownOnRemove = false
	conf.NoLegacyTelemetry = true

	st, err := openStores(o)
	if err != nil {
		return nil, err
	}
	if has, err := raft.HasExistingState(st, st, st.snapshots); o.Began && (err != nil || !has) {
		return nil, errors.Join(fmt.Errorf("%w: %s is unexpectedly empty", ErrState, o.Dir), err, st.close())
	} else if !has {
		if err := st.markCopy(o.Machine); err != nil {
			return nil, errors.Join(err, st.close())
		}
	}
	if err := errors.Join(st.checkNotFenced(), st.checkNothingLost()); err != nil {
		return nil, errors.Join(err, st.close())
	}

	machine := &durableFSM{fsm: &fsm{m: o.Machine, fatal: o.OnFatal}, stores: st}
	resumed, err := machine.replay()
	if err != nil {
		return nil, errors.Join(err, st.close())
	}
	conf.NoSnapshotRestoreOnStart = true // replay has restored it

	n := &Node{
		o:        o,
		stores:   st,
		resumed:  resumed,
		failing:  map[string]bool{},
		timedOut: map[raft.ServerID]transferAttempt{},
		changed:  make(chan struct{}),
	}
	n.o.notifier = &notifier{node: n, followers: map[raft.ServerID]*follower{}}
	n.o.batching = &batching{raft: st, wakeUp: map[raft.ServerID]chan struct{}{}}
	n.o.progress = &progress{Progress: Progress{Received: time.Now()}, snapshots: map[raft.ServerID]snapshotMark{}}
	n.o.status = st
	st.mustNotWait = n.mustNotWait

	t, closer, err := o.Transport(n.o)
	if err != nil {
		return nil, errors.Join(err, st.close())
	}
	n.transport = closer

	n.ctx, n.stop = context.WithCancel(context.Background())
	n.work.Go(func() { n.listen(notify) })
	if n.raft, err = raft.NewRaft(conf, machine, st, st, st.snapshots, t); err != nil {
		n.stop()
		n.work.Wait()
		return nil, errors.Join(fmt.Errorf("start raft: %w", err), closer.Close(), st.close())
	}

	st.raft.Store(n.raft)
	n.work.Go(n.scrubFiles)
	n.work.Go(n.testDisk)
	n.observe()
	n.work.Go(n.watchProgress)
	return n, nil
}

// listen records Raft's leadership notifications. It does nothing slow, because Raft blocks until they are received.
func (n *Node) listen(notify <-chan bool) {
	for {
		select {
		case leading := <-notify:
			n.mu.Lock()
			n.lead = leadership{leading, n.lead.epoch + 1}
			n.failing = map[string]bool{}
			n.wakeLocked()
			n.mu.Unlock()
		case <-n.ctx.Done():
			return
		}
	}
}

func (n *Node) wakeLocked() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// observe starts a goroutine that signals leader changes and tracks failing heartbeats.
func (n *Node) observe() {
	ch := make(chan raft.Observation, 64)
	n.observer = raft.NewObserver(ch, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.FailedHeartbeatObservation, raft.ResumedHeartbeatObservation:
			return true
		}
		return false
	})
	n.raft.RegisterObserver(n.observer)
	n.work.Go(func() {
		for {
			select {
			case o := <-ch:
				n.note(o.Data)
			case <-n.ctx.Done():
				return
			}
		}
	})
}

func (n *Node) note(what any) {
	if o, ok := what.(raft.LeaderObservation); ok {
		n.logLeader(string(o.LeaderID))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch o := what.(type) {
	case raft.LeaderObservation:
		n.wakeLocked()
	case raft.FailedHeartbeatObservation:
		n.failing[string(o.PeerID)] = true
	case raft.ResumedHeartbeatObservation:
		delete(n.failing, string(o.PeerID))
	}
}

// logLeader logs a change of leader for operators.
func (n *Node) logLeader(leader string) {
	if leader == "" {
		n.o.Logger.Info("no leader is known", "term", n.raft.CurrentTerm())
		return
	}
	n.o.Logger.Info("leader elected", "leader", leader, "term", n.raft.CurrentTerm())
}

// spawn runs f in a goroutine that Close waits for. If the node is closing, it returns false without running f.
func (n *Node) spawn(f func()) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.spawnLocked(f)
}

func (n *Node) spawnLocked(f func()) bool {
	if !n.closing {
		n.work.Go(f)
	}
	return !n.closing
}

// Changed returns a channel that is closed when the leader changes.
func (n *Node) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

// HasState reports whether the node has been a member of a cluster before.
func (n *Node) HasState() (bool, error) {
	return raft.HasExistingState(n.stores, n.stores, n.stores.snapshots)
}

// Bootstrap makes this node the only voter of a new cluster. Call it once, on the first node only.
func (n *Node) Bootstrap() error {
	err := n.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter,
		ID:       raft.ServerID(n.o.NodeID),
		Address:  join(n.o.NodeID, n.o.Address),
	}}}).Error()
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	return nil
}

// Leader returns the leader, as far as this node knows.
func (n *Node) Leader() (id, addr string, ok bool) {
	a, s := n.raft.LeaderWithID()
	return string(s), hostPort(a), s != ""
}

// IsLeader reports whether this node is the leader.
func (n *Node) IsLeader() bool { return n.raft.State() == raft.Leader }

// WaitLeader blocks until a leader is known, or ctx ends.
func (n *Node) WaitLeader(ctx context.Context) (string, error) {
	for {
		changed := n.Changed()
		if id, _, ok := n.Leader(); ok {
			return id, nil
		}
		// Raft signals a new leader slightly before Leader returns it. The timer covers that gap.
		t := time.NewTimer(50 * time.Millisecond)
		select {
		case <-changed:
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return "", fmt.Errorf("wait for a leader: %w", ctx.Err())
		}
		t.Stop()
	}
}

// transferTimeout limits the leadership transfer in a planned stop.
const transferTimeout = 3 * time.Second

// Close stops the node and must be called only once. A leader first transfers leadership. If ctx ends before pending
// disk writes finish, Close returns while the files are still open.
func (n *Node) Close(ctx context.Context) error {
	if n.IsLeader() {
		bounded, cancel := context.WithTimeout(ctx, transferTimeout)
		if err := n.TransferLeadership(bounded); err != nil {
			n.o.Logger.Info("leadership transfer failed", "error", err)
		}
		cancel()
	}
	n.raft.DeregisterObserver(n.observer)
	n.mu.Lock()
	n.closing = true
	n.mu.Unlock()
	n.stop()
	done := make(chan error, 1)
	go func() { done <- n.shutdown() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("close the Raft log: %w", ctx.Err())
	}
}

func (n *Node) shutdown() error {
	stopped := n.raft.Shutdown()
	if t, ok := n.transport.(*streamTransport); ok {
		t.stream.abort() // Raft waits for its requests, and one to a silent peer would run into its timeout
	}
	err := errors.Join(stopped.Error(), n.transport.Close())
	n.work.Wait()
	return errors.Join(err, n.stores.close())
}
