package collect

import (
	"context"
	"errors"
	"fmt"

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
	// Horizon, unless it is 0, is the highest epoch that causes ErrForeign. Objects beyond it are left alone.
	Horizon uint64

	// Sought lists disks of the repository's domain that are damaged in another repository. Their existing chunks are kept
	// for that repair. Parts of their trees that are not here are read through Options.Elsewhere.
	Sought []Disk
	// Doubtful lists other disks of the domain that have no replica that is known to exist. Their existing chunks are kept,
	// as far as their trees are here.
	Doubtful []Disk

	// Current lists the disks of Whole that should be fast to read. The first one that has a chunk decides where it is stored.
	Current []Disk
}

// role is why a state names a disk.
type role int

const (
	whole role = iota
	partial
	sought
	wanted
	doubtful
	deleted
)

// foreign reports whether such disks have no replica in this repository.
func (r role) foreign() bool { return r == sought || r == doubtful }

type diskRole struct {
	Disk
	role
}

// walker finds the chunks and tree nodes of the disks in a run's states. It leaves out the disks and subtrees that it has
// visited before.
type walker struct {
	tempDir     string
	seen        *idset.Set // visited nodes of complete replicas
	seenDeleted *idset.Set // visited nodes of deleted replicas, except subtrees in seen
	done        map[diskRole]bool
	roots       map[chunk.ID]bool // of complete and incomplete replicas
	unreadable  map[Disk]bool     // deleted replicas whose trees are damaged
}

func newWalker(dir string) *walker {
	return &walker{
		tempDir:     dir,
		seen:        idset.New(dir, 1<<16),
		seenDeleted: idset.New(dir, 1<<16),
		done:        make(map[diskRole]bool),
		roots:       make(map[chunk.ID]bool),
		unreadable:  make(map[Disk]bool),
	}
}

func (w *walker) close() error { return errors.Join(w.seen.Close(), w.seenDeleted.Close()) }

// disks returns the disks of s that were not visited in their role yet. Their order matters, because a subtree is entered
// only once: those that must be readable come first, and then those that can be read elsewhere.
func (w *walker) disks(s State) (out []diskRole) {
	byRole := [...][]Disk{whole: s.Whole, partial: s.Partial, sought: s.Sought, wanted: s.Wanted, doubtful: s.Doubtful, deleted: s.Deleted}
	for as, disks := range byRole {
		for _, d := range disks {
			if next := (diskRole{d, role(as)}); !w.done[next] {
				out = append(out, next)
			}
		}
	}
	return out
}

// walk calls found for each new tree node of s, and for the chunks of each new leaf. found must not keep ids.
func (w *walker) walk(ctx context.Context, t trees, s State, found func(ids []chunk.ID, as role) error) (err error) {
	seenOther := idset.New(w.tempDir, 1<<14) // for one state only, because the next may have more of these trees
	defer func() { err = errors.Join(err, seenOther.Close()) }()

	disks := w.disks(s)
	for i, d := range disks {
		if d.role != deleted && !d.foreign() {
			w.roots[d.Root] = true
		}
		v := &visit{walker: w, diskRole: d, seenInRole: seenOther}
		switch d.role {
		case whole:
			v.seenInRole = w.seen
		case deleted:
			v.seenInRole = w.seenDeleted
		}
		v.found = func(ids []chunk.ID) error {
			t.run.progress(Marking, i, len(disks))
			return errors.Join(ctx.Err(), found(ids, d.role))
		}
		if err := v.run(ctx, t); err != nil {
			return err
		}
		w.done[d] = true
	}
	return nil
}

// visit is the walk of one disk's manifest and frame table.
type visit struct {
	*walker
	diskRole
	seenInRole *idset.Set
	found      func([]chunk.ID) error
	failed     bool       // found has failed; its error may look like that of an unreadable tree
	ids        []chunk.ID // of the current leaf
}

func (v *visit) run(ctx context.Context, t trees) error {
	treeFault := func(err error) bool { return !v.failed && ctx.Err() == nil && repository.Unreadable(err) }
	nodes := t.local(v.Disk)
	if v.role == whole || v.role == partial || v.role == sought {
		nodes = t.of(v.Disk)
	}
	visitor := manifest.Visitor{Enter: v.enter, Leaf: v.leaf}
	if v.role != whole && v.role != partial {
		if v.Root.IsZero() {
			return nil
		}
		visitor.Fault = func(err error) error {
			if !treeFault(err) {
				return err
			}
			if v.role == deleted {
				v.unreadable[v.Disk] = true
			}
			return nil
		}
	}

	err := manifest.ReachDisk(ctx, nodes, v.Root, v.Table, visitor)
	if err != nil && visitor.Fault != nil {
		err = visitor.Fault(err) // ReachDisk does not pass a fault of the two roots to the visitor
	}
	switch {
	case err == nil:
		return nil
	case treeFault(err):
		return stop(ErrUnreadable, "%s: %w", v.Name, err)
	}
	return fmt.Errorf("mark %s: %w", v.Name, err)
}

func (v *visit) enter(id chunk.ID) (bool, error) {
	if v.role != whole {
		if _, known, err := v.seen.Get(id); known || err != nil {
			return false, err
		}
	}
	if fresh, err := v.seenInRole.AddNew(id, 0); !fresh || err != nil {
		return false, err
	}
	return true, v.report([]chunk.ID{id})
}

func (v *visit) leaf(l *manifest.Leaf) error {
	v.ids = v.ids[:0]
	for _, e := range l.Entries {
		if !e.Hole() {
			v.ids = append(v.ids, e.ID)
		}
	}
	return v.report(v.ids)
}

func (v *visit) report(ids []chunk.ID) error {
	err := v.found(ids)
	v.failed = v.failed || err != nil
	return err
}
