package consensus

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// Machine is the state machine that the log is applied to. It may also have a method
// SnapshotIndex(io.Reader) (uint64, error), which returns the index of the last command in a snapshot without restoring
// it. A snapshot's metadata is then checked against its content. That method and Restore must reject damaged
// content without changing the state.
type Machine interface {
	// Apply is called for one command at a time, in log order. If the result has a method Fatal() bool that returns
	// true, the node stops (see Options.OnFatal).
	Apply(index, term uint64, data []byte) any
	// Snapshot captures the current state in constant time. The result is written in the background.
	Snapshot() (Snapshot, error)
	Restore(r io.Reader) error
	// Applied returns index and term of the last command applied.
	Applied() (index, term uint64)
}

// Snapshot is a machine's state at one index.
type Snapshot interface {
	Write(w io.Writer) error
	Release()
}

// Options configures a Node.
type Options struct {
	NodeID  string // UUID
	Address string // host:port where other nodes reach this one
	Dir     string // holds the log and snapshots; if empty, they are kept in memory (for tests)
	// Transport carries raft's messages: StreamTransport, or raft's own in-memory one in tests.
	Transport Transport
	Machine   Machine
	RTT       time.Duration // worst round trip between voters
	Logger    *slog.Logger
	OnFatal   func(error) // must terminate the process (C1, C3, M4)
	// Addresses returns the current address of a node that may have moved. If it is nil or returns false, the address
	// in the Raft configuration is used.
	Addresses func(nodeID string) (addr string, ok bool)
	// Began means that this node has had a log before. If the log is missing, Open then fails with ErrState, because a
	// voter that has lost its state could vote twice in one term.
	Began bool
	// Begin, if set, is called with the IDs of the other voters once per term in which this node leads. It runs
	// concurrently with the term's first barrier, and its context is canceled if the barrier fails. Settle and the
	// tasks of Lead wait until it returns.
	Begin func(ctx context.Context, voters []string)
	// Successors, if set, returns the IDs of the voters that TransferLeadership tries first.
	Successors func() []string

	// Open sets these for the transport.
	notifier *notifier
	batching *batching
	progress *progress
	status   raftStatus
}

// Errors of proposals and reads.
var (
	ErrNotLeader      = errors.New("not the leader")
	ErrUnknownOutcome = errors.New("outcome unknown")
	ErrTooLarge       = errors.New("command too large")
	ErrClosed         = errors.New("the Raft log is closed")
)

// MaxCommand is the maximum size of a command, in bytes. An append must cross the slowest link in time (M8).
const MaxCommand = 32 << 10

// Dialer connects to a node and verifies that its certificate names nodeID.
type Dialer func(ctx context.Context, addr, nodeID string) (net.Conn, error)

// Transport creates the Raft transport from the node's options.
type Transport func(o Options) (raft.Transport, io.Closer, error)

// timings derives Raft's timeouts from the round-trip time. The heartbeat timeout, the election timeout and the leader
// lease are max(1 s, 10 RTT). No read relies on the lease, and a shorter one would only depose a busy leader before any
// follower misses it.
func timings(rtt time.Duration, c *raft.Config) {
	beat := max(time.Second, 10*rtt)
	c.HeartbeatTimeout = beat
	c.ElectionTimeout = beat
	c.LeaderLeaseTimeout = beat
	// The notifier announces commits, so Raft's periodic empty append only serves followers that missed a notification.
	// It should be rare, because it delays any new entry by a round trip while it is in flight.
	c.CommitTimeout = beat / 2
}
