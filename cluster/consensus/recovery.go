package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"loggia/internal/atomicfile"
	"loggia/internal/failure"
)

// after returns the position at which a log continues after a recovery. No other log of this cluster reaches it: it is
// above whatever the lost voters committed without this node, and above whatever followed an earlier recovery from the
// same state. That has two purposes:
//   - No index is used twice. Indexes identify leases and appear in store keys.
//   - Surviving nodes see the recovered log and its snapshots as newer than their own. Raft keeps the snapshots with
//     the highest term.
//
// The position is the current time in units of 1/1024 ms, which advances faster than any index or term. It fits in a
// JSON number until the year 2304. If the clock is behind the log, the position is p plus leap.
func after(p Position, now time.Time) Position {
	at := uint64(max(0, now.Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)).Milliseconds())) << 10
	if at <= p.Index || at <= p.Term {
		return Position{p.Index + leap, p.Term + leap}
	}
	return Position{at, at}
}

// leap is about 12 days in the units of after.
const leap = 1 << 40

// Recovery turns the log of a stopped node into that of a single-voter cluster, after the quorum was lost. It is not
// safe for concurrent use.
type Recovery struct {
	o       Options
	stores  *stores
	fsm     *fsm
	end     Position // of the log
	next    Position // of the next command
	servers raft.Configuration

	lostThrough  uint64 // see Lost
	lostCommands map[uint64][]byte
}

// Position identifies a log entry.
type Position struct{ Index, Term uint64 }

// Recover opens the log in o.Dir and applies all of it to o.Machine, which must be empty. That includes uncommitted
// entries, since no quorum is left to decide on them. It stops before a damaged entry; see Lost. It discards nothing
// before Commit. It fails with ErrState if the log is missing or continues no snapshot. Only the options NodeID, Dir,
// Machine and Logger are used. The caller must call Close.
func Recover(o Options) (*Recovery, error) {
	o.OnFatal = func(error) {} // fatal errors are also returned to the caller
	if o.Dir == "" {
		return nil, fmt.Errorf("%w: there is no directory", ErrState)
	}
	st, err := openUnverified(o)
	if err != nil {
		return nil, err
	}
	r := &Recovery{o: o, stores: st, fsm: &fsm{m: o.Machine, fatal: o.OnFatal}}
	if err := r.replay(); err != nil {
		return nil, errors.Join(err, st.close())
	}
	return r, nil
}

// RecoverFromState is like Recover, for a node that has no log. It starts from the state that o.Machine already holds.
func RecoverFromState(o Options) (*Recovery, error) {
	o.OnFatal = func(error) {}
	st, err := openStores(o)
	if err != nil {
		return nil, err
	}
	if has, err := raft.HasExistingState(st, st, st.snapshots); err != nil || has {
		return nil, errors.Join(fmt.Errorf("%s already contains a Raft log", o.Dir), err, st.close())
	}
	r := &Recovery{o: o, stores: st, fsm: &fsm{m: o.Machine, fatal: o.OnFatal}}
	r.end.Index, r.end.Term = o.Machine.Applied()
	r.next = after(r.end, time.Now())
	return r, nil
}

// restoreSnapshot restores the newest snapshot. If its content is damaged, restoreSnapshot falls back to an older
// snapshot or to the empty state, provided that the log has all entries from there to the newest snapshot.
func (r *Recovery) restoreSnapshot() error {
	files := r.stores.files
	names, err := files.names()
	if err != nil {
		return err
	}

	first, last := r.stores.log.bounds()
	var damage error
	for i, name := range append(names, snapshotName{}) {
		if first > name.Index+1 || i > 0 && last < names[0].Index {
			break
		}
		r.end = name.Position
		if name.Index == 0 {
			return nil
		}

		meta, content, err := files.open(name.String())
		if err == nil {
			r.servers = meta.Configuration
			return r.fsm.Restore(content)
		}
		if failure.Exhausted(err) {
			return err
		}
		damage = cmp.Or(damage, err)

		// If only the metadata is damaged, the snapshot is still usable, because its directory name gives the position.
		// This requires a state machine that verifies the content itself.
		if _, verifies := r.o.Machine.(snapshotVerifier); verifies {
			content, err := os.Open(files.path(name.String(), stateFileName))
			if err == nil && errors.Join(r.o.Machine.Restore(content), content.Close()) == nil {
				return nil
			}
		}
	}
	return fmt.Errorf("%w: %w", cmp.Or(damage, fmt.Errorf("%w: no snapshot reaches entry %d", ErrGap, first)), ErrState)
}

// maxUnreadable is the number of unreadable entries after which replay stops searching the log. The limit is needed
// because the index of the last entry may itself be damaged.
const maxUnreadable = 1 << 16

// replay applies a snapshot and the log up to its first unreadable entry.
func (r *Recovery) replay() error {
	if err := r.restoreSnapshot(); err != nil {
		return err
	}

	applied, _, _ := r.stores.applied.load() // only adds to what is reported as lost
	_, last := r.stores.log.bounds()
	r.lostThrough = max(last, applied.Index)
	r.lostCommands = map[uint64][]byte{}

	for i, unreadable := r.end.Index+1, 0; i <= last && unreadable < maxUnreadable; i++ {
		var l raft.Log
		switch err := r.stores.GetLog(i, &l); {
		case err != nil:
			unreadable++
		case l.Type == raft.LogConfiguration: // applies even after a damaged entry, since those voters may still be running
			r.servers = raft.DecodeConfiguration(l.Data)
		case l.Type == raft.LogCommand && unreadable > 0:
			r.lostCommands[i] = l.Data
		case l.Type == raft.LogCommand:
			if err := r.apply(&l); err != nil {
				return err
			}
		}
		if unreadable == 0 {
			r.end = Position{l.Index, l.Term}
		}
	}
	if r.end.Index == 0 {
		return fmt.Errorf("%w: %s is empty, or its first entry is damaged", ErrState, r.o.Dir)
	}

	// An unreadable term does no harm: after derives the next term from the clock, far above any earlier term.
	voted, _ := r.stores.GetUint64([]byte("CurrentTerm"))
	r.next = after(Position{r.end.Index, max(r.end.Term, voted)}, time.Now())
	return nil
}

func (r *Recovery) apply(l *raft.Log) error {
	if v := r.fsm.Apply(l); isFatal(v) {
		return fmt.Errorf("%w: %w", ErrState, r.fsm.failed)
	}
	return nil
}

// Lost returns how many entries the node had after End, and the commands among them that can be read, by index.
// If there are any, Commit keeps the old log as log.db.before-INDEX.
func (r *Recovery) Lost() (entries uint64, commands map[uint64][]byte) {
	return max(r.lostThrough, r.end.Index) - r.end.Index, r.lostCommands
}

// ContinueIn returns a Recovery that commits this one's state and position to another directory, which must have no log.
// This one's files do not change, and only Close may be called on it afterwards.
func (r *Recovery) ContinueIn(dir string) (*Recovery, error) {
	o := r.o
	o.Dir = dir
	moved, err := RecoverFromState(o)
	if err != nil {
		return nil, err
	}
	moved.next = r.next
	if err := r.keepDamagedLog(dir); err != nil {
		return nil, errors.Join(fmt.Errorf("keep a copy of the damaged log: %w", err), moved.Close())
	}
	return moved, nil
}

func (r *Recovery) keepDamagedLog(dir string) error {
	if entries, _ := r.Lost(); entries == 0 {
		return nil
	}
	log, err := os.Open(r.stores.log.path)
	if err != nil {
		return err
	}
	defer log.Close()
	name := fmt.Sprintf("%s.before-%d", filepath.Base(log.Name()), r.next.Index)
	return atomicfile.WriteFuncStrict(filepath.Join(dir, name), func(w io.Writer) error {
		_, err := io.Copy(w, log)
		return err
	})
}

// End is the position of the last entry that the recovered state includes.
func (r *Recovery) End() Position { return r.end }

// Next returns the position of the next command. No other recovery of the cluster uses that position.
func (r *Recovery) Next() Position { return r.next }

// Servers returns the newest Raft configuration that the node has. The result is empty if that configuration was in the
// damaged metadata of a snapshot.
func (r *Recovery) Servers() []Server { return servers(r.servers) }

// Apply applies a command to the recovered state and returns the machine's result. It returns an error only if the
// machine has failed fatally.
func (r *Recovery) Apply(data []byte) (any, error) {
	v := r.fsm.Apply(&raft.Log{Index: r.next.Index, Term: r.next.Term, Type: raft.LogCommand, Data: data})
	if isFatal(v) {
		return nil, r.fsm.failed
	}
	r.next.Index++
	return v, nil
}

// Commit starts a new log from the machine's current state, with this node at address as the only voter. Only Close may
// be called afterwards. It is atomic: after a failure, the node has either its old log or the new one.
func (r *Recovery) Commit(address string) error {
	if err := r.keepDamagedLog(r.o.Dir); err != nil {
		return fmt.Errorf("keep a copy of the damaged log: %w", err)
	}

	// Store the term first, so that the node never starts an election with the old term and the new log.
	if err := r.stores.SetUint64([]byte("CurrentTerm"), r.next.Term); err != nil {
		return err
	}

	state, err := r.fsm.Snapshot()
	if err != nil {
		return err
	}
	defer state.Release()

	id := raft.ServerID(r.o.NodeID)
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: id, Address: join(r.o.NodeID, address)}}}
	_, encoder := raft.NewInmemTransport("") // only encodes an address, for versions of raft before 1.0
	sink, err := r.stores.snapshots.Create(raft.SnapshotVersionMax, r.next.Index, r.next.Term, alone, r.next.Index, encoder)
	if err != nil {
		return fmt.Errorf("create a snapshot: %w", err)
	}
	if err := state.Persist(sink); err != nil {
		return fmt.Errorf("write the snapshot: %w", err)
	}

	if err := r.stores.liftFence(); err != nil {
		return err
	}

	// A crash here leaves a log that ends before its snapshot, which the next start drops.
	first, err := r.stores.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	return r.stores.DeleteRange(first, r.lostThrough)
}

// Close closes the log.
func (r *Recovery) Close() error { return r.stores.close() }
