package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// fetchBatch is how many chunks a repair requests from its sources at once.
const fetchBatch = 4096

// salvageBadPacks copies the lacking chunks that are still intact in the bad packs.
func (n *round) salvageBadPacks(ctx context.Context, kind pack.Kind) error {
	return n.view.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		if p.Kind != kind || !n.damage.bad(p) {
			return nil
		}
		if err := n.o.Yield(); err != nil {
			return err
		}
		return n.salvage(ctx, p, dir)
	})
}

// adoptUnindexed indexes the intact packs outside the index that have lacking chunks.
func (n *round) adoptUnindexed(ctx context.Context, kind pack.Kind) error {
	return n.eachUnindexed(ctx, kind, func(p index.Pack, dir *pack.Directory) error { return n.adopt(ctx, p, dir) })
}

// adoptOrSalvageUnindexed is like adoptUnindexed, but also copies the lacking chunks of packs that it cannot adopt.
func (n *round) adoptOrSalvageUnindexed(ctx context.Context, kind pack.Kind) error {
	return n.eachUnindexed(ctx, kind, func(p index.Pack, dir *pack.Directory) error {
		if err := n.adopt(ctx, p, dir); err != nil {
			return err
		}
		return n.salvage(ctx, p, dir) // an adopted pack has no lacking chunks left
	})
}

// eachUnindexed calls use for the store's packs outside the index, newest first, until no chunk of their kind is lacking.
// A lost segment may have listed them, an earlier repair may have dropped or written them, or they may have been missing
// for a while.
func (n *round) eachUnindexed(ctx context.Context, kind pack.Kind, use func(index.Pack, *pack.Directory) error) error {
	packs, err := n.listUnindexed(ctx, kind)
	if err != nil {
		return err
	}
	for _, p := range slices.Backward(packs) {
		if err := n.o.Yield(); err != nil || n.left[kind] <= 0 {
			return err
		}
		dir, err := n.o.Repository.ReadDirectory(ctx, p)
		if n.o.Repository.ObjectFault(ctx, err) {
			continue
		}
		if err != nil {
			return err
		}
		if err := use(p, dir); err != nil {
			return err
		}
	}
	return nil
}

func (n *round) listUnindexed(ctx context.Context, kind pack.Kind) (packs []index.Pack, err error) {
	indexed := idset.New(n.o.TempDir, idsInMemory)
	defer func() { err = errors.Join(err, indexed.Close()) }()
	key := func(p index.Pack) digest.Digest { return digest.Of(fmt.Append(nil, p.Epoch, p.ID, p.Size)) }
	if err := n.view.Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		if p.Kind != kind {
			return nil
		}
		return indexed.Add(key(p), 0)
	}); err != nil {
		return nil, err
	}
	repo, newest := n.o.Repository, n.o.State.View().Index()
	err = repo.Store.List(ctx, repo.Keys.Prefix()+string(kind)+"/", "", func(i blobstore.Info) error {
		o, err := repo.Keys.Parse(i.Key)
		if err != nil || o.Epoch > newest {
			return nil
		}
		p := index.Pack{Kind: kind, Epoch: o.Epoch, ID: o.ID, Size: i.Size}
		_, known, err := indexed.Get(key(p))
		if !known {
			packs = append(packs, p)
		}
		return err
	})
	return packs, err
}

// adopt indexes a pack if it has lacking chunks, is intact and is not marked for deletion.
func (n *round) adopt(ctx context.Context, p index.Pack, dir *pack.Directory) error {
	ids, err := n.lackingIn(dir)
	if err != nil || len(ids) == 0 || n.markedForDeletion(p) {
		return err
	}
	err = n.o.Repository.VerifyPack(ctx, p)
	if n.o.Repository.ObjectFault(ctx, err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, id := range ids {
		if _, err := n.take(id, p.Kind); err != nil {
			return err
		}
	}
	return n.w.AdoptPack(p, dir)
}

// salvage copies the lacking chunks of a pack that are intact.
func (n *round) salvage(ctx context.Context, p index.Pack, dir *pack.Directory) error {
	return n.o.Repository.Salvage(ctx, p, dir, n.lacks, n.saver(ctx, p.Kind))
}

// fetchFromSources copies the lacking chunks from other repositories.
func (n *round) fetchFromSources(ctx context.Context, kind pack.Kind) error {
	var of *gallery.Disk
	var batch []chunk.ID
	err := n.walk(ctx, func(d *gallery.Disk, id chunk.ID, k pack.Kind) error {
		if lacks, err := n.lacks(id); k != kind || !lacks || err != nil {
			return err
		}
		if d != of || len(batch) == fetchBatch {
			if err := n.fetch(ctx, of, batch, kind); err != nil {
				return err
			}
			of = d
			batch = nil
		}
		batch = append(batch, id)
		return nil
	})
	if err != nil {
		return err
	}
	return n.fetch(ctx, of, batch, kind)
}

func (n *round) fetch(ctx context.Context, of *gallery.Disk, ids []chunk.ID, kind pack.Kind) error {
	if len(ids) == 0 {
		return nil
	}
	err := errors.Join(n.o.Yield(), n.o.Sources.Gather(ctx, of, n.o.Key, ids, n.saver(ctx, kind)))
	if err != nil || len(ids) < fetchBatch || n.readsBack {
		return err
	}
	n.readsBack = true
	return n.w.ReadBack(ctx) // do not fill a store that cannot return what it gets
}

// saver returns a function that writes a verified chunk, if it is lacking.
func (n *round) saver(ctx context.Context, kind pack.Kind) func(chunk.ID, []byte) error {
	return func(id chunk.ID, data []byte) error {
		if taken, err := n.take(id, kind); !taken || err != nil {
			return err
		}
		return n.framer.Add(ctx, kind, id, data)
	}
}
