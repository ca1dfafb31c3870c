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

// lastReplicas returns the repository's complete replicas whose disks have no other healthy one. Their remaining data is
// worth more than a clean index, so automatic repairs leave them alone (D11).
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

// hasOtherReplica reports whether a disk has another complete replica that is readable and not known to be damaged.
func hasOtherReplica(v *state.View, r *gallery.Replica) bool {
	return slices.ContainsFunc(v.ReplicasOfDisk(r.Key.Disk), func(other *gallery.Replica) bool {
		return other.Key != r.Key && other.Whole() && v.Readable(other) && other.Reason != gallery.ReasonDamaged
	})
}

// markRepairable marks the affected replicas as lost before their packs leave the index. If two regions repair the same
// disk at once, the state machine refuses the second, whose replica then counts as the last one. After a crash in
// between, the next pass finds the damage again.
func (j *job) markRepairable(ctx context.Context, v *repository.View) error {
	state := j.o.State.View()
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

// excludeNeededPacks keeps bad packs in the index if a last replica needs chunks that no intact pack has. It returns
// ErrVerification if that cannot be determined or needed segments are lost. Nothing may be repaired then.
func (j *job) excludeNeededPacks(ctx context.Context, v *repository.View, lost bool) error {
	around := v.Avoiding(j.bad)
	if err := j.markRepairable(ctx, around); err != nil {
		return err
	}
	alone := lastReplicas(j.o.State.View(), j.key)
	for _, reads := range []bool{false, true} { // first keep the packs that stay in any case, to avoid reading their substitutes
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

// protectChunk keeps the bad packs that contain a last replica's chunk, unless an intact pack has it too. It keeps all of
// them, because they may be damaged in different places. Without reads, it handles only chunks that no other pack has.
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

// maxSubstitutes limits the packs that one repair reads to check whether they can replace bad ones. The remaining bad
// packs are kept until the next pass.
const maxSubstitutes = 64

// sound verifies a pack on which a last replica would rely, at most once per repair. A bad one is reported and kept.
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
		err = j.found(ctx, j.o.State.View(), *f)
		j.keep(p)
	}
	return f == nil, err
}

// bad reports whether a pack is known to be lost or damaged.
func (j *job) bad(p index.Pack) bool { return j.packs[p] || j.kept[p] }

// keep excludes a pack from the repair.
func (j *job) keep(p index.Pack) {
	delete(j.packs, p)
	j.kept[p] = true
}
