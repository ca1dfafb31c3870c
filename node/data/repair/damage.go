package repair

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// MaxObjects limits the objects that one scrub repairs. The next scrub finds the rest.
const MaxObjects = 1 << 14

// idsInMemory is how many ids a set of a repair holds before it spills to disk.
const idsInMemory = 1 << 16

// Damage is what is known to be wrong with a repository.
type Damage struct {
	Packs     map[index.Pack]scrub.Kind // lost or damaged packs that the index lists
	Segments  map[string]bool           // keys of lost or damaged segments
	Records   map[string]bool           // names of replicas without an intact version record
	Unindexed bool                      // a disk needs content that the index does not list

	// Assess sets these.
	Affected   []Holding // the disks that need chunks that no intact pack has
	unaffected []Holding
}

// NewDamage returns a Damage without findings.
func NewDamage() *Damage {
	return &Damage{Packs: map[index.Pack]scrub.Kind{}, Segments: map[string]bool{}, Records: map[string]bool{}}
}

// Affects reports whether a replica is among the affected disks.
func (d *Damage) Affects(k gallery.ReplicaKey) bool {
	return slices.ContainsFunc(d.Affected, func(h Holding) bool { return h.Replica != nil && h.Replica.Key == k })
}

// bad reports whether a pack is known to be lost or damaged.
func (d *Damage) bad(p index.Pack) bool { return d.Packs[p] != "" }

// Holding is a disk whose data a repository must have.
type Holding struct {
	Disk    *gallery.Disk
	Replica *gallery.Replica // nil for a kept copy
}

// Holdings returns the replicas and the kept copies of a repository.
func Holdings(v *state.View, k gallery.RepositoryKey) (out []Holding) {
	for _, r := range v.ReplicasOfStore(k.Store) {
		if r.Repository() == k && (r.Whole() || r.Remains()) {
			out = append(out, Holding{v.Disk(r.Key.Disk), r})
		}
	}
	for _, t := range v.Tombstones(k) {
		if t.Kept && !t.Root.IsZero() {
			disk := *v.Disk(t.Disk)
			disk.Table = cmp.Or(t.Table, disk.Table) // the copy of a deleted twin has that twin's table
			out = append(out, Holding{Disk: &disk})
		}
	}
	return out
}

// Assess sets Damage.Affected. An unreadable segment affects everything, because no reader can open the index.
func (r *Repairer) Assess(ctx context.Context) (err error) {
	v := r.o.State.View()
	d := r.damage
	good, unreadable := r.splitSegments(ctx, v.Repository(r.o.Key))
	d.Affected = nil
	d.unaffected = nil
	if len(unreadable) > 0 {
		d.Affected = Holdings(v, r.o.Key)
		return nil
	}

	view, err := r.o.Repository.Open(ctx, good)
	if err != nil {
		return err
	}
	intact := idset.New(r.o.TempDir, idsInMemory)
	defer func() { err = errors.Join(err, view.Close(), intact.Close()) }()

	sound := view.Without(d.bad)
	for _, h := range Holdings(v, r.o.Key) {
		whole, err := isWhole(ctx, sound, h.Disk, intact)
		switch {
		case err != nil:
			return err
		case whole:
			d.unaffected = append(d.unaffected, h)
		default:
			d.Affected = append(d.Affected, h)
		}
	}
	return nil
}

// isWhole reports whether a view has all of a disk. Versions share most of their trees, so it skips the subtrees in
// intact. It adds those of a whole disk, and the whole leaves of any disk.
func isWhole(ctx context.Context, view *repository.View, d *gallery.Disk, intact *idset.Set) (bool, error) {
	var entered []chunk.ID
	skip := func(node chunk.ID) (bool, error) {
		_, known, err := intact.Get(node)
		if !known {
			entered = append(entered, node)
		}
		return known, err
	}
	wholeLeaf := func(node chunk.ID) error { return intact.Add(node, 0) }
	gaps, err := repository.Walk{Holder: view, Skip: skip, WholeLeaf: wholeLeaf}.Run(ctx, d.Root, d.Table)
	if err != nil || !gaps.Whole() {
		return false, err
	}
	for _, node := range entered {
		if err := intact.Add(node, 0); err != nil {
			return false, err
		}
	}
	return true, nil
}
