package repository

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
)

// Holder has chunks and tree nodes. It is a *View or a *Writer.
type Holder interface {
	manifest.Getter
	// locateAll calls found for each id that the holder has, with its position in ids.
	locateAll(ids []chunk.ID, found func(i int, loc index.Location) error) error
}

func (v *View) locateAll(ids []chunk.ID, found func(i int, loc index.Location) error) error {
	return v.LookupAll(ids, found)
}

func (w *Writer) locateAll(ids []chunk.ID, found func(i int, loc index.Location) error) error {
	var others []chunk.ID
	var at []int
	for i, id := range ids {
		loc, ok, err := w.own(id)
		if err == nil && ok {
			err = found(i, loc)
		}
		if err != nil {
			return err
		}
		if !ok {
			others = append(others, id)
			at = append(at, i)
		}
	}

	inView := make([]bool, len(others))
	if w.opts.View != nil {
		if err := w.opts.View.LookupAll(others, func(i int, loc index.Location) error {
			inView[i] = true
			return found(at[i], loc)
		}); err != nil {
			return err
		}
	}
	for i, id := range others {
		if inView[i] {
			continue
		}
		pending, err := w.HasOwn(id)
		if err == nil && pending {
			err = found(at[i], index.Location{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Walk finds out whether a Holder has a whole disk. It reads the disk's manifest and frame table, and looks up every
// tree node and chunk in the index. It does not read the chunks. All callbacks may be nil.
type Walk struct {
	Holder Holder
	// Skip is called for each tree node. If it returns true, the walk leaves out the node and everything below it.
	Skip func(node chunk.ID) (bool, error)
	// Found is called for each tree node and chunk that the holder has, possibly more than once. The location is zero for
	// a chunk that a Writer has not made durable yet.
	Found func(chunk.ID, index.Location) error
	// Lacks is called for each tree node and chunk that the holder does not have, in the order of the disk's content and
	// possibly more than once. Without it, the walk ends at the first gap.
	Lacks func(chunk.ID, pack.Kind) error
	// WholeLeaf is called for each manifest leaf whose chunks the holder has all.
	WholeLeaf func(node chunk.ID) error
}

// Gaps describes what keeps a disk from being whole.
type Gaps struct {
	First    error        // the first missing or unreadable part, or nil if the disk is whole
	Unwalked bool         // a tree node is missing or unreadable, so the disk may lack more than the walk has seen
	BadPacks []index.Pack // the packs from which a tree node could not be read
}

// Whole reports whether the holder has all of the disk.
func (g Gaps) Whole() bool { return g.First == nil }

var errFirstGap = errors.New("the walk has reached its first gap")

// Run walks one disk. Its error comes from a callback or from the store, and is never about missing or damaged content.
// Gaps.BadPacks is valid with an error too.
func (w Walk) Run(ctx context.Context, root, table chunk.ID) (Gaps, error) {
	k := &walker{Walk: w}
	fault := func(err error) error { return k.fault(ctx, err) }
	err := manifest.ReachDisk(ctx, k, root, table, manifest.Visitor{Enter: k.enter, Leaf: k.leaf, Fault: fault})
	if err != nil {
		err = fault(err) // ReachDisk does not pass a fault of the two roots to the visitor
	}
	if errors.Is(err, errFirstGap) {
		err = nil
	}
	return k.gaps, err
}

// walker is the state of one Walk.Run.
type walker struct {
	Walk
	gaps           Gaps
	callbackFailed bool       // its error may look like that of a read, but is no gap
	lastNode       chunk.ID   // the node that was read last, which in leaf is the leaf
	ids            []chunk.ID // of the current leaf
	present        []bool     // for each id of the current lookup
}

// Node implements manifest.Getter.
func (k *walker) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	k.lastNode = id
	node, err := k.Holder.Node(ctx, id)
	if err != nil {
		_ = k.Holder.locateAll([]chunk.ID{id}, func(_ int, loc index.Location) error { // the same lookup has just been made
			if !slices.Contains(k.gaps.BadPacks, loc.In()) {
				k.gaps.BadPacks = append(k.gaps.BadPacks, loc.In())
			}
			return nil
		})
	}
	return node, err
}

// Prefetch implements manifest.Prefetcher.
func (k *walker) Prefetch(ctx context.Context, ids []chunk.ID) int {
	if p, ok := k.Holder.(manifest.Prefetcher); ok {
		return p.Prefetch(ctx, ids)
	}
	return len(ids)
}

func (k *walker) enter(id chunk.ID) (bool, error) {
	if k.Skip != nil {
		if skip, err := k.Skip(id); skip || err != nil {
			return false, k.fromCallback(err)
		}
	}
	has, err := k.lookUp([]chunk.ID{id}, pack.Nodes)
	if !has {
		k.gaps.Unwalked = true
	}
	return has, err
}

func (k *walker) leaf(l *manifest.Leaf) error {
	k.ids = k.ids[:0]
	for _, e := range l.Entries {
		if !e.Hole() {
			k.ids = append(k.ids, e.ID)
		}
	}
	whole, err := k.lookUp(k.ids, pack.Data)
	if !whole || k.WholeLeaf == nil {
		return err
	}
	return k.fromCallback(k.WholeLeaf(k.lastNode))
}

// lookUp passes each id to Found or Lacks, and reports whether the holder has them all.
func (k *walker) lookUp(ids []chunk.ID, kind pack.Kind) (bool, error) {
	k.present = append(k.present[:0], make([]bool, len(ids))...)
	missing := len(ids)
	err := k.Holder.locateAll(ids, func(i int, loc index.Location) error {
		k.present[i] = true
		missing--
		if k.Found == nil {
			return nil
		}
		return k.fromCallback(k.Found(ids[i], loc))
	})
	if err != nil || missing == 0 {
		return err == nil, err
	}
	if err := k.gap(fmt.Errorf("%w: %d chunks are not in the index", ErrMissing, missing)); err != nil {
		return false, err
	}
	reported := map[chunk.ID]bool{}
	for i, id := range ids {
		if k.present[i] || reported[id] {
			continue
		}
		reported[id] = true
		if err := k.Lacks(id, kind); err != nil {
			return false, k.fromCallback(err)
		}
	}
	return false, nil
}

// fault records the error of a read as a gap if the content is at fault. It returns any other error.
func (k *walker) fault(ctx context.Context, err error) error {
	if k.callbackFailed || ctx.Err() != nil || !Unreadable(err) {
		return err
	}
	k.gaps.Unwalked = true
	return k.gap(err)
}

// gap records why the disk is not whole, and returns errFirstGap if that ends the walk.
func (k *walker) gap(why error) error {
	if k.gaps.First == nil {
		k.gaps.First = why
	}
	if k.Lacks == nil {
		return errFirstGap
	}
	return nil
}

func (k *walker) fromCallback(err error) error {
	if err != nil {
		k.callbackFailed = true
	}
	return err
}
