package intake

import (
	"context"
	"errors"
	"fmt"

	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// adopt takes over the work of this upload's earlier sessions: their intact packs, and those finished spans whose chunks
// still exist. It then writes a checkpoint of its own.
func (s *Session) adopt(ctx context.Context) error {
	if len(s.Predecessors) == 0 {
		return nil
	}
	found, err := s.repo.w.Adopt(ctx, s.Predecessors, s.Skip)
	if err != nil {
		return fmt.Errorf("adopt packs: %w", err)
	}
	s.accepted = found.Stored
	for _, epoch := range s.Predecessors {
		if err := s.adoptCheckpoints(ctx, epoch); err != nil {
			return fmt.Errorf("adopt checkpoints: %w", err)
		}
	}
	return s.checkpointIfDue(ctx, 1)
}

// Resume prepares the session for a client that returns after an interruption. It makes the accepted data durable and
// verifies it in the store. After an error, a new session must adopt what is intact.
func (s *Session) Resume(ctx context.Context) error {
	ctx, release, err := s.acquireSlots(ctx, 1)
	if err != nil {
		return err
	}
	defer release()
	if err := s.checkpointIfDue(ctx, 1); err != nil {
		return err
	}
	return s.repo.w.Resume(ctx)
}

func (s *Session) adoptCheckpoints(ctx context.Context, epoch uint64) error {
	return s.Repository.Checkpoints(ctx, epoch, func(_ uint64, data []byte) error {
		c, err := decodeCheckpoint(data)
		if err != nil || c.length != s.Length || c.params != s.Params {
			return nil // the client sends those spans again
		}
		for _, f := range c.spans {
			if err := s.adoptSpan(ctx, f); err != nil {
				return err
			}
		}
		return nil
	})
}

// adoptSpan takes over a finished span if its leaf is readable and all its chunks exist. Chunks from base versions may
// have been collected in the meantime. In that case the client sends the span again.
func (s *Session) adoptSpan(ctx context.Context, f finished) error {
	if s.isDone(f.leaf.Span, f.leaf.ID) {
		return nil
	}
	node, err := s.repo.node(ctx, f.leaf.ID)
	if errors.Is(err, repository.ErrMissing) || errors.Is(err, repository.ErrDamaged) {
		return nil
	}
	if err != nil {
		return err
	}
	leaf, err := s.decodeLeaf(f.leaf.Span, node)
	if err != nil {
		return nil
	}
	old, err := s.fromBases(leaf.Distinct())
	if err != nil || !s.hasAllChunks(leaf, old) {
		return nil
	}
	return s.finish(ctx, f.leaf.Span, leaf, node, old)
}

func (s *Session) hasAllChunks(leaf *manifest.Leaf, old baseFrames) bool {
	missing, err := s.repo.missingChunks(leaf.Distinct(), old)
	return err == nil && len(missing) == 0
}
