package intake

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// uploadStore is the part of the repository that an upload can see: its own data frames, and all tree nodes. Hiding
// other data keeps a client from learning which chunks exist.
type uploadStore struct {
	repo *repository.Repository
	view *repository.View
	w    *repository.Writer // has no View, so it finds only this upload's chunks

	reused atomic.Bool // see Result.Reused
}

func newUploadStore(ctx context.Context, c Config) (*uploadStore, error) {
	w, err := c.Repository.NewWriter(ctx, repository.WriterOptions{Epoch: c.Epoch, Pool: c.Pool, Encoder: c.Encoder})
	if err != nil {
		return nil, err
	}
	return &uploadStore{repo: c.Repository, view: c.View, w: w}, nil
}

// add stores a verified frame in the lane of its batch.
func (u *uploadStore) add(ctx context.Context, lane uint64, stored []byte, id digest.Digest, plain uint32, refs []chunk.Ref) error {
	return u.w.Add(ctx, pack.Data, lane, stored, id, plain, refs)
}

// frame returns a frame of this upload that holds the chunk.
func (u *uploadStore) frame(id chunk.ID) (manifest.Frame, bool, error) {
	var at index.Location
	err := u.w.LookupAll([]chunk.ID{id}, func(_ int, loc index.Location) error {
		at = loc
		return nil
	})
	if err != nil || at.Kind != pack.Data {
		// A lookup can miss because the Writer failed, which is not the client's fault.
		return manifest.Frame{}, false, cmp.Or(err, u.w.Err())
	}
	return frameAt(at)
}

func frameAt(loc index.Location) (manifest.Frame, bool, error) {
	refs, err := loc.Chunks()
	if err != nil {
		return manifest.Frame{}, false, fmt.Errorf("chunks of frame %s: %w", loc.FrameID.Short(), err)
	}
	return manifest.Frame{ID: loc.FrameID, Stored: loc.FrameStored, Chunks: refs}, true, nil
}

// owns reports whether the chunk is in a frame of this upload.
func (u *uploadStore) owns(id chunk.ID) (bool, error) {
	_, ok, err := u.frame(id)
	return ok, err
}

// missingChunks returns the refs that are neither in old nor in a frame of this upload. It needs one lookup per frame.
func (u *uploadStore) missingChunks(refs []chunk.Ref, old baseFrames) (map[chunk.ID]struct{}, error) {
	missing := make(map[chunk.ID]struct{})
	stored := make(map[chunk.ID]struct{})
	for _, ref := range refs {
		if _, ok := stored[ref.ID]; ok || old[ref.ID] != nil {
			continue
		}
		f, own, err := u.frame(ref.ID)
		if err != nil {
			return nil, err
		}
		if !own {
			missing[ref.ID] = struct{}{}
		}
		for _, c := range f.Chunks {
			stored[c.ID] = struct{}{}
		}
	}
	return missing, nil
}

// addNode stores a tree node unless a live version already has it. This reveals nothing to the client, because the
// session has built or verified the node itself.
func (u *uploadStore) addNode(ctx context.Context, id chunk.ID, node []byte) error {
	loc, ok, err := u.view.Lookup(id)
	if err != nil {
		return err
	}
	if ok && loc.Kind == pack.Nodes {
		u.reused.Store(true)
		return nil
	}
	return u.w.PutNode(ctx, id, node)
}

// node reads a tree node that addNode stored in this or an earlier session.
func (u *uploadStore) node(ctx context.Context, id chunk.ID) ([]byte, error) {
	if own, err := u.w.Has(id); err != nil {
		return nil, err
	} else if own {
		return u.w.Node(ctx, id)
	}
	return u.view.Node(ctx, id)
}

// flush makes all data accepted before the call durable and lists it in a segment. After an error the Writer rejects
// further data. Calls must not overlap.
func (u *uploadStore) flush(ctx context.Context) error {
	_, err := u.w.Segment(ctx)
	return err
}

// eachOwnChunk makes this upload's chunks durable, and calls fn for each of them.
func (u *uploadStore) eachOwnChunk(ctx context.Context, fn func(chunk.ID) error) error {
	refs, err := u.w.Segment(ctx)
	if err != nil {
		return err
	}
	v, err := u.repo.Open(ctx, refs)
	if err != nil {
		return err
	}
	defer v.Close()
	return v.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		if p.Kind != pack.Data {
			return nil
		}
		for _, f := range dir.Frames {
			for _, ref := range f.Chunks {
				if err := fn(ref.ID); err != nil {
					return err
				}
			}
		}
		return nil
	})
}
