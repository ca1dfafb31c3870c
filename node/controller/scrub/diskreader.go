package scrub

import (
	"cmp"
	"context"
	"encoding/binary"
	"sync"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/inflight"
	"loggia/internal/uncached"
	"loggia/node/raftclient"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

// readBatch is how many frames a diskReader collects before it reads them, so that adjacent frames share a request.
const readBatch = 1024

// directoryOffset is the pseudo frame offset under which diskReader.intact records a pack's directory.
const directoryOffset = -1

// diskReader verifies all stored data that one disk depends on: the frames that contain its chunks and tree nodes, and
// the directories of their packs, from which a lost index is rebuilt.
type diskReader struct {
	state  raftclient.State
	key    gallery.RepositoryKey
	repo   *repository.Repository // rate-limited
	view   *repository.View
	intact *idset.Set   // see readBacks
	since  uint64       // reads that began before this log index do not count
	maxBad int          // it stops after finding this many packs at fault
	yield  func() error // called before each batch; an error stops the read; may be nil
	// skipTrees makes it record the tree nodes of a whole disk in intact, and skip those, since versions share most of them.
	// It is valid only while no pack can leave the repository.
	skipTrees bool

	previous index.Location                   // the last one that add was given
	unread   map[digest.Digest]index.Location // the next batch, by partKey
	bad      map[index.Pack]error             // packs at fault
	damage   error                            // what is wrong with the last of them
}

func (r *diskReader) read(ctx context.Context, disk *gallery.Disk) error {
	r.unread, r.bad = map[digest.Digest]index.Location{}, map[index.Pack]error{}
	// It is safe for the walk to take tree nodes from a cache, because add also verifies their frames in the store.
	walk := repository.Walk{Holder: r.view}
	walk.Found = func(_ chunk.ID, loc index.Location) error { return r.add(ctx, loc) }
	var entered []chunk.ID
	if r.skipTrees {
		walk.Skip = func(node chunk.ID) (bool, error) {
			_, known, err := r.intact.Get(node)
			if !known {
				entered = append(entered, node)
			}
			return known, err
		}
	}
	gaps, err := walk.Run(ctx, disk.Root, disk.Table)
	if err == nil {
		err = gaps.First
	}
	if err != nil {
		for _, p := range gaps.BadPacks {
			r.blame(p, err)
		}
		return err
	}
	if err := r.flush(ctx); err != nil || r.damage != nil {
		return cmp.Or(err, r.damage)
	}
	for _, node := range entered {
		if err := r.intact.Add(node, 0); err != nil {
			return err
		}
	}
	return nil
}

// add puts a frame into the batch unless it has been read, and reads the batch if it is full.
func (r *diskReader) add(ctx context.Context, loc index.Location) error {
	if loc.In() == r.previous.In() && loc.FrameOffset == r.previous.FrameOffset {
		return nil
	}
	r.previous = loc
	key := r.partKey(loc.In(), loc.FrameOffset)
	if done, err := r.wasRead(key); done || err != nil {
		return err
	}
	r.unread[key] = loc
	if len(r.unread) >= readBatch {
		return r.flush(ctx)
	}
	return nil
}

// flush reads the batch. It continues after a corrupt or missing pack, so that one repair covers them all.
func (r *diskReader) flush(ctx context.Context) error {
	if r.yield != nil {
		if err := r.yield(); err != nil {
			return err
		}
	}
	byPack := map[index.Pack][]index.Location{}
	for _, loc := range r.unread {
		byPack[loc.In()] = append(byPack[loc.In()], loc)
	}
	clear(r.unread)

	window := inflight.NewWindow(r.repo.ReadPath(), 1, nil)
	reading, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var mu sync.Mutex // guards the findings
	var readers sync.WaitGroup

	for p, frames := range byPack {
		if window.Acquire(reading) != nil {
			break
		}
		readers.Go(func() {
			defer window.Release()
			err := r.verify(reading, p, frames)
			mu.Lock()
			defer mu.Unlock()
			if err == nil || reading.Err() != nil { // a read that was canceled says nothing about its pack
				return
			}
			r.blame(p, err)
			if !repository.Unreadable(err) || len(r.bad) >= r.maxBad {
				stop(err)
			}
		})
	}

	readers.Wait()
	return context.Cause(reading)
}

func (r *diskReader) verify(ctx context.Context, p index.Pack, frames []index.Location) error {
	began := r.state.View().Index()
	directory := r.partKey(p, directoryOffset)
	done, err := r.wasRead(directory)
	if err != nil {
		return err
	}
	if !done {
		if _, err := r.repo.ReadDirectory(uncached.Require(ctx), p); err != nil {
			return err
		}
		if err := r.intact.Add(directory, began); err != nil {
			return err
		}
	}
	if err := r.repo.VerifyFrames(ctx, frames); err != nil {
		return err
	}
	for _, loc := range frames {
		if err := r.intact.Add(r.partKey(p, loc.FrameOffset), began); err != nil {
			return err
		}
	}
	return nil
}

func (r *diskReader) blame(p index.Pack, err error) {
	r.damage = err
	r.bad[p] = err
}

func (r *diskReader) wasRead(key digest.Digest) (bool, error) {
	began, ok, err := r.intact.Get(key)
	return ok && began >= r.since, err
}

// partKey returns a key for the frame at an offset of a pack. The key is unique across all of this node's stores.
func (r *diskReader) partKey(p index.Pack, offset int64) digest.Digest {
	name := string(r.key.Store) + "/" + r.repo.Keys.Pack(p.Kind, p.Epoch, p.ID)
	return digest.Of(binary.BigEndian.AppendUint64([]byte(name), uint64(offset)))
}
