package download

import (
	"context"
	"errors"
	"slices"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
)

// searchUnindexed is like searchDomain for the packs that no live segment lists. Garbage collection has marked most of
// them for deletion, or has spared them for a repair. It lists the repositories and reads the directories of those packs,
// so it is a repair's last resort.
func (r *Reader) searchUnindexed(ctx context.Context, domain gallery.Domain, but gallery.RepositoryKey, want []chunk.ID,
	w serve.FrameWriter) ([]chunk.ID, error) {
	v := r.o.State.View()
	out := &watchedFrames{framesOnly: framesOnly{w}}
	for _, s := range v.Stores(r.o.Region) {
		for _, k := range v.RepositoryKeys(s.ID) {
			if k == but || k.Domain != domain || len(want) == 0 {
				continue
			}
			if repo, err := r.o.Repos.Repository(k); err == nil {
				want = r.sendFromPacks(ctx, repo, r.unindexedPacks(ctx, repo, v.Repository(k)), want, out)
			}
			if err := errors.Join(out.err, ctx.Err()); err != nil {
				return nil, err
			}
		}
	}
	return want, nil
}

// unindexedPacks returns the packs of a repository that are not in its index, as far as the store lists them. If the index
// is unreadable, that is all of them.
func (r *Reader) unindexedPacks(ctx context.Context, repo *repository.Repository, row *gallery.Repository) (packs []index.Pack) {
	indexed := map[index.Pack]bool{}
	if view, err := r.o.Repos.Open(ctx, row); err == nil {
		_ = view.Packs(func(_ int, p index.Pack, _ *pack.Directory) error { indexed[p] = true; return nil })
		view.Release()
	}
	for _, kind := range []pack.Kind{pack.Nodes, pack.Data} {
		_ = repo.Store.List(ctx, repo.Keys.Prefix()+string(kind)+"/", "", func(i blobstore.Info) error {
			o, err := repo.Keys.Parse(i.Key)
			if p := (index.Pack{Kind: kind, Epoch: o.Epoch, ID: o.ID, Size: i.Size}); err == nil && !indexed[p] {
				packs = append(packs, p)
			}
			return nil
		})
	}
	return packs
}

// sendFromPacks writes the wanted chunks that some packs have intact, and returns the others. It skips unreadable packs.
func (r *Reader) sendFromPacks(ctx context.Context, repo *repository.Repository, packs []index.Pack, want []chunk.ID,
	out *watchedFrames) []chunk.ID {
	lacking := make(map[chunk.ID]bool, len(want))
	for _, id := range want {
		lacking[id] = true
	}
	for p, dir := range r.directories.having(ctx, repo, packs, lacking) {
		var ids []chunk.ID
		for _, f := range dir.Frames {
			for _, ref := range f.Chunks {
				if lacking[ref.ID] {
					ids = append(ids, ref.ID)
					delete(lacking, ref.ID)
				}
			}
		}
		for _, id := range r.sendFromPack(ctx, repo, p, dir, ids, out) {
			lacking[id] = true
		}
		if len(lacking) == 0 || out.err != nil {
			break
		}
	}
	return slices.DeleteFunc(slices.Clone(want), func(id chunk.ID) bool { return !lacking[id] })
}

// sendFromPack returns the chunks that it could not write. The Writer only indexes the pack in memory.
func (r *Reader) sendFromPack(ctx context.Context, repo *repository.Repository, p index.Pack, dir *pack.Directory,
	ids []chunk.ID, out serve.FrameWriter) []chunk.ID {
	repo = repo.Over(repo.Store) // a repair ignores an unindexed pack, so its damage is not reported
	w, err := repo.NewWriter(ctx, repository.WriterOptions{Pool: r.o.Serve.Pool})
	if err != nil {
		return ids
	}
	defer w.Close()
	if err := w.AdoptPack(p, dir); err != nil {
		return ids
	}
	missing, err := serve.Frames(ctx, w, ids, r.forPeers(), out)
	if err != nil {
		return ids
	}
	return missing
}
