package collect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// Disk is a manifest root and its frame table. Name is used in messages.
type Disk struct {
	Name        string
	Root, Table digest.Digest // Table is zero if it is unknown
	// Size is set only for a deleted disk. If the disk's tree is unreadable, Size limits how much garbage is attributed
	// to it.
	Size int64
}

// State is a snapshot of the cluster state for one repository.
type State struct {
	Index    uint64 // Raft index of the snapshot
	Segments []repository.SegmentRef
	Whole    []Disk   // complete replicas: every chunk must exist
	Wanted   []Disk   // replicas to be created or repaired: existing chunks are kept
	Deleted  []Disk   // deleted disks whose tombstones still exist; they explain garbage
	Open     []uint64 // epochs of open leases, and of ended ones whose packs a successor may adopt

	// Partial lists the replicas that were complete, and may have lost chunks or are only kept as sources. Their existing
	// chunks are kept, so their trees must be readable.
	Partial []Disk
	Damaged []digest.Digest // packs that are known to be corrupt or missing
	// Leases has the epochs above LeasesSince that this cluster granted for the repository: true for garbage collection,
	// false for transfers and scrubs. If it is nil, all epochs count as this cluster's.
	Leases      map[uint64]bool
	LeasesSince uint64

	// Sought lists disks of the repository's domain that are damaged in another repository. Their existing chunks are kept
	// for that repair. Parts of their trees that are not here are read through Options.Elsewhere.
	Sought []Disk
	// Doubtful lists other disks of the domain that have no replica that is known to exist. Their existing chunks are kept,
	// as far as their trees are here.
	Doubtful []Disk
}

// A value in marks.live holds the wantedOnly flag. Once the chunk is assigned, it also holds the number of the
// assignment pass, above passShift, and the number of the chunk's pack in that pass.
const (
	wantedOnly = 1 << 63 // only incomplete replicas reference the chunk
	passShift  = 40
	packMask   = 1<<passShift - 1
)

// marks is the result of the mark phase.
type marks struct {
	live       *idset.Set        // chunks and nodes
	seen       *idset.Set        // visited nodes of complete replicas
	seenWanted *idset.Set        // visited nodes of incomplete replicas
	deleted    *idset.Set        // chunks and nodes of deleted replicas, except subtrees in seen
	roots      map[chunk.ID]bool // of complete and incomplete replicas
	done       map[Disk]bool     // complete replicas that were marked
	unreadable map[Disk]bool     // deleted replicas whose trees are damaged
	required   int64             // chunks of complete replicas, which must all exist
	lent       bool              // the index has a chunk that only sought or doubtful disks need
}

func newMarks(dir string) *marks {
	return &marks{
		live:       idset.New(dir, 0),
		seen:       idset.New(dir, 1<<16),
		seenWanted: idset.New(dir, 1<<14),
		deleted:    idset.New(dir, 1<<16),
		roots:      make(map[chunk.ID]bool),
		done:       make(map[Disk]bool),
		unreadable: make(map[Disk]bool),
	}
}

func (m *marks) close() error {
	return errors.Join(m.live.Close(), m.seen.Close(), m.seenWanted.Close(), m.deleted.Close())
}

// mark adds everything that s references. Marks are never removed during a run.
func (m *marks) mark(ctx context.Context, t trees, s State) error {
	for i, d := range slices.Concat(s.Whole, s.Partial) {
		m.roots[d.Root] = true
		if m.done[d] {
			continue
		}

		whole := i < len(s.Whole)
		enter := m.enterWanted
		each := m.want
		if whole {
			enter = m.enterComplete
			each = m.require
		}
		if err := walk(ctx, t.of(d), d, enter, each, nil); err != nil {
			if ctx.Err() != nil || !repository.Unreadable(err) {
				return fmt.Errorf("mark %s: %w", d.Name, err)
			}
			return stop(ErrUnreadable, "%s: %w", d.Name, err)
		}
		m.done[d] = whole
	}

	for _, d := range s.Wanted {
		m.roots[d.Root] = true
	}

	// Sought disks come first, because a subtree is entered only once and only they can read it elsewhere.
	if err := m.markForeign(ctx, t, t.of, s.Sought); err != nil {
		return err
	}
	if err := walkReadable(ctx, t.local, s.Wanted, m.enterWanted, m.want, map[Disk]bool{}); err != nil {
		return err
	}
	if err := m.markForeign(ctx, t, t.local, s.Doubtful); err != nil {
		return err
	}
	return walkReadable(ctx, t.local, s.Deleted, m.enterDeleted, m.markDeleted, m.unreadable)
}

// markForeign marks the chunks of disks that have no replica in this repository, and sets m.lent.
func (m *marks) markForeign(ctx context.Context, t trees, nodes func(Disk) manifest.Getter, disks []Disk) error {
	want := func(id chunk.ID) error {
		fresh, err := m.live.AddNew(id, wantedOnly)
		if fresh && err == nil && !m.lent {
			m.lent, err = t.view.Has(id)
		}
		return err
	}
	enter := func(id chunk.ID) (bool, error) {
		if err := want(id); err != nil {
			return false, err
		}
		return m.enterWanted(id)
	}
	return walkReadable(ctx, nodes, disks, enter, want, map[Disk]bool{})
}

// walkReadable walks the trees of disks. It skips unreadable parts, and adds their disks to unreadable.
func walkReadable(ctx context.Context, nodes func(Disk) manifest.Getter, disks []Disk,
	enter func(chunk.ID) (bool, error), each func(chunk.ID) error, unreadable map[Disk]bool) error {
	for _, d := range disks {
		fault := func(err error) error {
			if ctx.Err() == nil && repository.Unreadable(err) {
				unreadable[d] = true
				return nil
			}
			return err
		}
		if d.Root.IsZero() {
			continue
		}
		if err := fault(walk(ctx, nodes(d), d, enter, each, fault)); err != nil {
			return fmt.Errorf("mark %s: %w", d.Name, err)
		}
	}
	return nil
}

// walk calls enter for the nodes of a disk's manifest and frame table, and each for the chunks of the leaves that it enters.
func walk(ctx context.Context, nodes manifest.Getter, d Disk,
	enter func(chunk.ID) (bool, error), each func(chunk.ID) error, fault func(error) error) error {
	visit := manifest.Visitor{
		Enter: enter,
		Fault: fault,
		Leaf: func(l *manifest.Leaf) error {
			for _, e := range l.Entries {
				if !e.Hole() {
					if err := each(e.ID); err != nil {
						return err
					}
				}
			}
			return nil
		},
	}
	return manifest.ReachDisk(ctx, nodes, d.Root, d.Table, visit)
}

func (m *marks) enterComplete(id chunk.ID) (bool, error) {
	fresh, err := m.seen.AddNew(id, 0)
	if err != nil || !fresh {
		return false, err
	}
	return true, m.require(id)
}

func (m *marks) enterWanted(id chunk.ID) (bool, error) {
	if _, known, err := m.seen.Get(id); known || err != nil {
		return false, err
	}
	fresh, err := m.seenWanted.AddNew(id, 0)
	if err != nil || !fresh {
		return false, err
	}
	return true, m.want(id)
}

// want marks a chunk that is kept if it exists.
func (m *marks) want(id chunk.ID) error {
	_, err := m.live.AddNew(id, wantedOnly)
	return err
}

// markDeleted records that a deleted replica had the chunk, which explains why its pack is garbage.
func (m *marks) markDeleted(id chunk.ID) error {
	_, err := m.deleted.AddNew(id, 0)
	return err
}

func (m *marks) enterDeleted(id chunk.ID) (bool, error) {
	if _, known, err := m.seen.Get(id); known || err != nil {
		return false, err
	}
	return m.deleted.AddNew(id, 0)
}

// require marks a chunk that must exist.
func (m *marks) require(id chunk.ID) error {
	fresh, err := m.live.AddNew(id, 0)
	if err != nil {
		return err
	}
	if !fresh {
		v, _, err := m.live.Get(id)
		if err != nil || v&wantedOnly == 0 {
			return err
		}
		if err := m.live.Add(id, v&^wantedOnly); err != nil {
			return err
		}
	}
	m.required++
	return nil
}
