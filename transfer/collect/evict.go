package collect

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Evict replaces Condemn for a store that accepts no writes. It returns at most limit keys in Condemned.Keys and
// changes no segment. The caller must therefore keep writers from using the index until the packs are removed from it.
//
// It chooses data packs without any live chunk, which no reader needs. It keeps node packs, because the next run needs
// them to explain the remaining garbage. Objects that no segment lists are included only if indexComplete is set.
func (r *Run) Evict(ctx context.Context, limit int, indexComplete bool) (Condemned, error) {
	out := Condemned{Marked: r.last.Index}
	if err := r.account(); err != nil {
		return out, err
	}

	var objects []repository.Object
	for _, d := range slices.SortedFunc(maps.Values(r.assigned.dead), func(a, b *dead) int {
		return cmp.Or(cmp.Compare(b.Size, a.Size), a.ID.Compare(b.ID))
	}) {
		if d.Kind == pack.Data && !d.shared {
			objects = append(objects, object(d.Pack))
		}
	}
	if indexComplete {
		objects = append(objects, r.orphanObjects()...)
	}

	r.report.Garbage = 0
	r.report.GarbageBytes = 0
	for _, o := range objects {
		if len(out.Keys) == limit {
			r.report.More = true
			break
		}
		info, err := r.Repository.Store.Stat(ctx, r.Repository.Keys.Of(o))
		if errors.Is(err, blobstore.ErrNotFound) {
			continue // evicted by an earlier run
		}
		if err != nil {
			return out, err
		}
		out.Keys = append(out.Keys, r.relative(o))
		r.report.Garbage++
		r.report.GarbageBytes += info.Size
	}

	if len(out.Keys) == 0 {
		return out, stop(blobstore.ErrFull, "no pack is entirely unreferenced; delete more versions or raise the quota")
	}
	out.List = digest.Of(NewList(out.Keys).Encode())
	return out, nil
}
