package scrub

import (
	"context"
	"fmt"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/gc"
	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/index"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
)

// lastReplicas are the whole copies in a repository that have no other whole one, anywhere. What such a copy still has is worth more than an index
// without faults: a repair that nobody asked for does not touch it (D11).
func lastReplicas(v *state.View, k gallery.RepositoryKey) []collect.Disk {
	alone := map[string]bool{}
	for _, r := range v.ReplicasOfStore(k.Store) {
		if r.Repository() == k && r.Whole() && !hasOtherReplica(v, r) {
			alone[r.Key.String()] = true
		}
	}
	var out []collect.Disk
	for _, d := range gc.State(v, k).Whole {
		if alone[d.Name] {
			out = append(out, d)
		}
	}
	return out
}

// hasOtherReplica says whether a disk has another whole copy that is readable and not known to be damaged.
func hasOtherReplica(v *state.View, r *gallery.Replica) bool {
	for _, other := range v.ReplicasOfDisk(r.Key.Disk) {
		if other.Key != r.Key && other.Whole() && v.Readable(other) && other.Reason != gallery.ReasonDamaged {
			return true
		}
	}
	return false
}

// markRepairable has the log say which copies are no longer whole before what they need is taken out of the index. Where two regions repair their copies of
// a disk at once it refuses that to the second, whose copy is an only one from then on. Should the node end in between, the next turn finds what is bad again.
func (j *job) markRepairable(ctx context.Context, v *repository.View) error {
	state := j.o.State()
	why := map[collect.Disk]string{}
	alone := lastReplicas(state, j.key)
	for _, d := range gc.State(state, j.key).Whole {
		if slices.Contains(alone, d) {
			continue
		}
		bad := false
		known, err := scrub.Relies(ctx, v, d, func(_ chunk.ID, p index.Pack) error {
			bad = bad || j.bad(p)
			return nil
		})
		if err != nil {
			return err
		}
		if bad || !known {
			why[d] = "its data is lost or damaged"
		}
	}
	return j.markAll(ctx, why)
}

// excludeNeededPacks takes out of the repair the packs that only copies need: those with chunks of theirs that no sound pack has. Where that cannot be known, or segments
// are lost that they need, it is ErrVerification, and nothing is to be repaired.
func (j *job) excludeNeededPacks(ctx context.Context, v *repository.View, lost bool) error {
	around := v.Avoiding(j.bad)
	if err := j.markRepairable(ctx, around); err != nil {
		return err
	}
	alone := lastReplicas(j.o.State(), j.key)
	for _, reads := range []bool{false, true} { // what stays anyhow needs no stand-in
		if reads && len(j.packs) == 0 && !lost {
			break
		}
		for _, d := range alone {
			known, err := scrub.Relies(ctx, around, d, func(id chunk.ID, _ index.Pack) error { return j.protectChunk(ctx, v, id, reads) })
			if err != nil {
				return err
			}
			if reads && !known && (lost || len(j.packs) > 0) {
				return &gallery.Error{Kind: gallery.ErrVerification, Op: "repair", Resource: string(j.key.Store),
					Message: fmt.Sprintf("the only complete replica %s has lost or damaged data; nothing was changed", d.Name)}
			}
		}
	}
	return nil
}

// protectChunk sees to a chunk of an only copy. Bad packs that have it stay, unless another one has it that is sound: two damaged packs may lack different parts.
// Where none is to be read it sees only to what no other has.
func (j *job) protectChunk(ctx context.Context, v *repository.View, id chunk.ID, reads bool) error {
	var bad, others []index.Pack
	if err := v.Places(id, func(p index.Pack) {
		if j.packs[p] {
			bad = append(bad, p)
		} else if !j.kept[p] {
			others = append(others, p)
		}
	}); err != nil || len(bad) == 0 || len(others) > 0 && !reads {
		return err
	}
	for _, p := range others {
		if ok, err := j.sound(ctx, p); ok || err != nil {
			return err
		}
	}
	for _, p := range bad {
		j.keep(p)
	}
	return nil
}

// maxSubstitutes is how many packs a repair reads to see whether they can stand in for bad ones. What it does not come to stays, and the next turn goes on.
const maxSubstitutes = 64

// sound reads a pack on which an only copy would rely, once in a repair. One that is not as it should be stays, too.
func (j *job) sound(ctx context.Context, p index.Pack) (bool, error) {
	if ok, known := j.substitutes[p]; known || len(j.substitutes) == maxSubstitutes {
		return ok, nil
	}
	if err := j.checkYield(); err != nil {
		return false, err
	}
	f, err := scrub.Pack(ctx, j.repo, p)
	if err != nil {
		return false, err
	}
	j.substitutes[p] = f == nil
	if f != nil {
		f.Pack = &p
		err = j.found(ctx, j.o.State(), *f)
		j.keep(p)
	}
	return f == nil, err
}

// bad says whether a pack is known to be lost or damaged.
func (j *job) bad(p index.Pack) bool { return j.packs[p] || j.kept[p] }

// keep takes a pack out of the repair.
func (j *job) keep(p index.Pack) {
	delete(j.packs, p)
	j.kept[p] = true
}
