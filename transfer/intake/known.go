package intake

import (
	"context"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Known calls fn for each chunk that the client need not send: those of the base versions and those of this upload. It
// first makes all accepted data durable, so that a resuming client does not send it again. An id may be repeated.
func (s *Session) Known(ctx context.Context, fn func(chunk.ID) error) error {
	ctx, release, err := s.acquireSlots(ctx, 1)
	if err != nil {
		return err
	}
	defer release()
	if err := s.checkpointIfDue(ctx, 1); err != nil {
		return err
	}
	if err := s.bases.Each(fn); err != nil {
		return err
	}
	return s.repo.eachOwnChunk(ctx, fn)
}

// Spans calls fn for each finished span, in no particular order.
func (s *Session) Spans(ctx context.Context, fn func(manifest.SpanRef) error) error {
	_, release, err := s.acquireSlots(ctx, 1)
	if err != nil {
		return err
	}
	defer release()
	for _, f := range s.finished() {
		if err := fn(f.leaf); err != nil {
			return err
		}
	}
	return nil
}

func (s *Session) finished() []finished {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]finished, 0, len(s.done))
	for _, f := range s.done {
		list = append(list, f)
	}
	return list
}

// loadBases records which chunks of the base versions are in the live index. The client must send all others. Subtrees
// that several bases share are read once. A base is only an optimization, so unreadable parts of it are skipped.
func (s *Session) loadBases(ctx context.Context) error {
	seen := idset.New(s.TempDir, nodesInMemory)
	defer seen.Close()
	visit := manifest.Visitor{
		Enter: func(node chunk.ID) (bool, error) { return seen.AddNew(node, 0) },
		Leaf: func(leaf *manifest.Leaf) error {
			return s.addBaseChunks(leaf.Distinct())
		},
		Fault: func(err error) error {
			if ctx.Err() == nil && repository.Unreadable(err) {
				return nil
			}
			return err
		},
	}
	for _, id := range s.Bases {
		if _, err := manifest.Reach(ctx, s.View, id, visit); err != nil && visit.Fault(err) != nil {
			return fmt.Errorf("read base version %s: %w", id.Short(), err)
		}
	}
	return nil
}

// nodesInMemory is how many visited nodes loadBases tracks before it spills to disk: enough for about 250 GiB.
const nodesInMemory = 4 << 10

func (s *Session) addBaseChunks(refs []chunk.Ref) error {
	ids := make([]chunk.ID, len(refs))
	for i, ref := range refs {
		ids[i] = ref.ID
	}
	return s.View.LookupAll(ids, func(i int, loc index.Location) error {
		if loc.Kind != pack.Data {
			return nil
		}
		return s.bases.Add(ids[i], 0)
	})
}

// baseFrames maps chunks of the base versions to frames that hold them.
type baseFrames map[chunk.ID]*manifest.Frame

// storedFrame identifies a frame with its chunk list. The frame's id does not, because packs can split it differently.
type storedFrame struct {
	pack   digest.Digest
	offset int64
}

// fromBases looks up those refs in the live index that a base version has. It does not find other chunks of the
// repository, so a client learns nothing about data that it may not read.
func (s *Session) fromBases(refs []chunk.Ref) (baseFrames, error) {
	var ids []chunk.ID
	for _, ref := range refs {
		_, ok, err := s.bases.Get(ref.ID)
		if err != nil {
			return nil, err
		}
		if ok {
			ids = append(ids, ref.ID)
		}
	}

	old := make(baseFrames, len(ids))
	var last *manifest.Frame // shared by its chunks
	var lastAt storedFrame
	err := s.View.LookupAll(ids, func(i int, loc index.Location) error {
		if loc.Kind != pack.Data {
			return nil
		}
		if at := (storedFrame{loc.Pack, loc.FrameOffset}); last == nil || at != lastAt {
			f, _, err := frameAt(loc)
			if err != nil {
				return err
			}
			last, lastAt = &f, at
		}
		old[ids[i]] = last
		return nil
	})
	return old, err
}
