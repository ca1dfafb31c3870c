// Package machine applies Raft entries to the state. The same entries produce the same state on every node.
//
// Apply depends only on the entry, its index and term, and the state. It uses no clock, random source, file, network or
// goroutine (M5). See ../DESIGN.md.
package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
)

// RequestLife is how long a request id is remembered, in state time (M2).
const RequestLife = 24 * time.Hour

// MaxRequests limits the stored request results. At the limit, commands with a request id fail with ErrLimit until old
// results are pruned.
const MaxRequests = 1 << 20

// Machine is the replicated state machine. Apply and Restore must be called from one goroutine. The other methods are
// safe for concurrent use.
type Machine struct {
	archive Archive // may be nil

	mu     sync.RWMutex // guards the fields below; never held while a command is applied
	state  *state.State
	hashes *hashes
	fatal  *command.FatalError // once set, no further entry is applied

	lastUserChange uint64
}

// New returns a machine with an empty state.
func New() *Machine { return &Machine{hashes: new(hashes), state: state.New()} }

// View returns a view of the current state.
func (m *Machine) View() *state.View { return m.current().View() }

// Watched returns a view of the current state, and a Watch that fires when something read through that view changes.
func (m *Machine) Watched() (*state.View, *state.Watch) { return m.View().Watched() }

// Applied returns the index and the term of the last entry applied.
func (m *Machine) Applied() (index, term uint64) {
	meta := m.View().Meta()
	return meta.Index, meta.Term
}

// LastUserChange returns the index of the last command.UserCommand that succeeded. Reports of nodes and hosts do not
// count. It is not part of the state, so after Restore it is the snapshot's index, which is an upper bound.
func (m *Machine) LastUserChange() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.lastUserChange
}

// WaitApplied blocks until the applied index is at least index, or ctx ends. Pass only the index of a command: other
// Raft entries never reach the machine.
func (m *Machine) WaitApplied(ctx context.Context, index uint64) error {
	for {
		v := m.View()
		if v.Index() >= index {
			return nil
		}
		select {
		case <-v.Changed():
		case <-v.Replaced():
		case <-ctx.Done():
			return fmt.Errorf("wait for index %d: %w", index, context.Cause(ctx))
		}
	}
}

// Hash returns the state's hash (M3) and the index that it belongs to.
func (m *Machine) Hash() (index uint64, hash digest.Digest) {
	v := m.View()
	return v.Index(), v.Hash()
}

// HashAt returns the state's hash at a recent index, or at one of the latest multiples of HashInterval.
func (m *Machine) HashAt(index uint64) (digest.Digest, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.hashes.at(index)
}

// TimeAt returns the state's time at a recent index.
func (m *Machine) TimeAt(index uint64) (time.Time, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	p, ok := m.hashes.recentAt(index)
	return p.time, ok
}

// LatestHash returns the newest multiple of HashInterval that HashAt knows, and its hash.
func (m *Machine) LatestHash() (index uint64, hash digest.Digest, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.hashes.latest()
}

func (m *Machine) current() *state.State {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state
}

var errOrder = errors.New("the entry is not after the last one")

// Apply applies one Raft entry and returns a command.Result. If the entry cannot be applied, it returns a
// *command.FatalError. The index then stays unchanged, no further entry is applied, and the process must stop (M4).
func (m *Machine) Apply(index, term uint64, data []byte) any {
	m.mu.RLock()
	st := m.state
	fatal := m.fatal
	m.mu.RUnlock()
	if fatal != nil {
		return fatal
	}
	before := st.View()
	if index <= before.Index() {
		return m.stop(index, fmt.Errorf("%w: %d after %d", errOrder, index, before.Index()))
	}
	e, err := command.Decode(data)
	if err == nil {
		err = checkSupported(versionSetBy(e.Body))
	}
	if err != nil {
		return m.stop(index, err)
	}
	r, err := applyEntry(st, m.archive, index, term, e)
	if err != nil {
		return m.stop(index, err)
	}
	after := st.View()
	m.mu.Lock()
	m.hashes.record(before, after)
	if _, ok := e.Body.(command.UserCommand); ok && r.Err == nil {
		m.lastUserChange = index
	}
	m.mu.Unlock()
	return r
}

func (m *Machine) stop(index uint64, err error) *command.FatalError {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.fatal = &command.FatalError{Index: index, Err: err}
	return m.fatal
}

// Snapshot is the state at one index. It can be written out while the machine applies further entries.
type Snapshot struct{ view *state.View }

// Snapshot captures the current state in constant time.
func (m *Machine) Snapshot() *Snapshot { return &Snapshot{m.View()} }

// Index returns the index of the last entry in the snapshot.
func (s *Snapshot) Index() uint64 { return s.view.Index() }

// Write writes the snapshot. Equal states give equal bytes.
func (s *Snapshot) Write(w io.Writer) error { return s.view.Write(w) }

// Release drops the reference to the state, so that its memory can be freed.
func (s *Snapshot) Release() { s.view = nil }

// Restore replaces the state with a snapshot and wakes the watchers of the old state. The whole snapshot is verified
// first (M7), so an error leaves the old state in place.
func (m *Machine) Restore(r io.Reader) error {
	next, err := state.Read(r)
	if err != nil {
		return fmt.Errorf("restore state: %w", err)
	}
	if cluster := next.View().Cluster(); cluster != nil {
		if err := checkSupported(cluster.Version); err != nil {
			return err
		}
	}
	m.mu.Lock()
	old := m.state
	m.state = next
	m.fatal = nil
	m.lastUserChange = next.View().Index()
	m.hashes = &hashes{recent: []hashPoint{pointOf(next.View())}}
	m.mu.Unlock()
	old.Abandon()
	return nil
}

// checkSupported refuses a cluster version whose apply rules this binary does not know. Continuing would let its
// state diverge even if it could decode every entry.
func checkSupported(version uint32) error {
	if version <= command.CurrentVersion {
		return nil
	}
	return &gallery.Error{
		Kind: gallery.ErrNotAllowed,
		Message: fmt.Sprintf(
			"the cluster has version %d, and this release of Loggia supports up to %d: install a newer release",
			version, command.CurrentVersion),
	}
}

// versionSetBy returns the cluster version that a command sets, or 0.
func versionSetBy(c command.Command) uint32 {
	switch c := c.(type) {
	case *command.ClusterInit:
		return c.Cluster.Version
	case *command.ClusterSetVersion:
		return c.Version
	}
	return 0
}
