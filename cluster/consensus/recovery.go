package consensus

import (
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// after is where a log goes on after a recovery: at a place that no other log of this cluster ever comes to. What the lost voters agreed on without this node lies below it,
// and what came after an earlier recovery from the same state. So no index is given twice: it names claims, and keys in stores. And nodes that stay take the log that goes on here for
// newer than theirs, and its snapshots for newer than their own, of which raft keeps those of the highest term.
//
// That is the time, in units of which a log has less than one for each entry or election: 1,024 in a millisecond. JSON's readers keep it exactly until 2304. Where the machine's clock is
// behind the log, it is a leap ahead.
func after(p Position, now time.Time) Position {
	at := uint64(max(0, now.Sub(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)).Milliseconds())) << 10
	if at <= p.Index || at <= p.Term {
		return Position{p.Index + leap, p.Term + leap}
	}
	return Position{at, at}
}

// leap is some twelve days.
const leap = 1 << 40

// Recovery is the log of a node that is not running, from which the node may go on alone: most voters were lost, or all, and the rest can commit nothing. It is for
// one goroutine.
type Recovery struct {
	o       Options
	stores  *stores
	fsm     *fsm
	end     Position // of the log
	next    Position // of the next command
	servers raft.Configuration
}

// Position is that of an entry in the log.
type Position struct{ Index, Term uint64 }

// Recover opens the log in o.Dir and applies all of it to o.Machine, which is new: also what was never committed, since nobody is left who knows better. It
// writes nothing but what every start does; Close lets the log go. ErrState: it is not whole, or there is none. Of the options NodeID, Dir, Machine and Logger are used.
func Recover(o Options) (*Recovery, error) {
	o.OnFatal = func(error) {} // whoever meets it returns it as well
	st, err := openStores(o)
	if err != nil {
		return nil, err
	}
	r := &Recovery{o: o, stores: st, fsm: &fsm{m: o.Machine, fatal: o.OnFatal}}
	if err := r.replay(); err != nil {
		return nil, errors.Join(err, st.close())
	}
	return r, nil
}

// Refound is Recover for a node that has no log yet: it goes on with the state that o.Machine has from somewhere else.
func Refound(o Options) (*Recovery, error) {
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

// replay brings the machine to the end of the log.
func (r *Recovery) replay() error {
	meta, err := r.fsm.restoreNewest(r.stores.snapshots)
	if err != nil {
		return err
	}
	r.end, r.servers = Position{meta.Index, meta.Term}, meta.Configuration
	last, err := r.stores.LastIndex()
	if err != nil {
		return fmt.Errorf("read last Raft index: %w", err)
	}
	for i := r.end.Index + 1; i <= last; i++ {
		var l raft.Log
		if err := r.stores.GetLog(i, &l); err != nil {
			return fmt.Errorf("read entry %d: %w", i, err)
		}
		switch l.Type {
		case raft.LogCommand:
			if err := r.apply(&l); err != nil {
				return err
			}
		case raft.LogConfiguration:
			r.servers = raft.DecodeConfiguration(l.Data)
		}
		r.end = Position{l.Index, l.Term}
	}
	if r.end.Index == 0 {
		return fmt.Errorf("%w: %s is empty", ErrState, r.o.Dir)
	}
	voted, err := r.stores.GetUint64([]byte("CurrentTerm"))
	if err != nil {
		return fmt.Errorf("read the term: %w", err)
	}
	r.next = after(Position{r.end.Index, max(r.end.Term, voted)}, time.Now())
	return nil
}

func (r *Recovery) apply(l *raft.Log) error {
	if v := r.fsm.Apply(l); isFatal(v) {
		return fmt.Errorf("%w: %w", ErrState, r.fsm.failed)
	}
	return nil
}

// End is the position of the last entry that the node has.
func (r *Recovery) End() Position { return r.end }

// Next is the position of the next command. No other recovery of the cluster has given or will give it.
func (r *Recovery) Next() Position { return r.next }

// Servers is the newest configuration that the node has.
func (r *Recovery) Servers() []Server { return servers(r.servers) }

// Apply adds a command to what the node goes on with. Its error is that of a machine that can't go on; what the command gave is the machine's business.
func (r *Recovery) Apply(data []byte) (any, error) {
	v := r.fsm.Apply(&raft.Log{Index: r.next.Index, Term: r.next.Term, Type: raft.LogCommand, Data: data})
	if isFatal(v) {
		return nil, r.fsm.failed
	}
	r.next.Index++
	return v, nil
}

// Commit makes the node, which can be reached at address, the only voter of a log that begins with the machine's state as it is now. It is the last call but for Close. Where it fails the node has its
// old log, or the new one: never a part of either.
func (r *Recovery) Commit(address string) error {
	// The term first: a vote in it must not be asked for by the old log's rules once the new one is there.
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
	_, nowhere := raft.NewInmemTransport("") // only encodes an address, for versions of raft before 1.0
	sink, err := r.stores.snapshots.Create(raft.SnapshotVersionMax, r.next.Index, r.next.Term, alone, r.next.Index, nowhere)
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
	return r.stores.DeleteRange(first, r.end.Index)
}

// Close lets the log go.
func (r *Recovery) Close() error { return r.stores.close() }
