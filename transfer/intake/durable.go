package intake

import (
	"context"
	"fmt"
	"slices"
)

// checkpointIfDue writes a checkpoint if at least limit stored bytes were accepted since the last one. If another
// checkpoint is in progress, a periodic call (limit == checkpointEvery) returns at once and any other call waits.
func (s *Session) checkpointIfDue(ctx context.Context, limit int64) error {
	if !s.due(limit) {
		return nil
	}
	if limit == checkpointEvery {
		if !s.checkpointing.TryAcquire(1) {
			return nil
		}
	} else if err := s.checkpointing.Acquire(ctx, 1); err != nil {
		return context.Cause(ctx)
	}
	defer s.checkpointing.Release(1)
	if !s.due(limit) {
		return nil
	}
	// Finish the checkpoint even if this client disconnects, because it covers other batches too.
	return s.checkpoint(s.lifetime)
}

// due reports whether at least limit stored bytes were accepted since the last checkpoint. With a limit of 1, a newly
// finished span is also enough.
func (s *Session) due(limit int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.accepted-s.listed >= limit || limit == 1 && len(s.unlisted) > 0
}

// checkpoint makes all data accepted before the call durable. It writes the packs, the segment and the list of finished
// spans, in that order. The caller must hold s.checkpointing.
func (s *Session) checkpoint(ctx context.Context) error {
	accepted, spans := s.takeUnlisted()
	err := s.repo.flush(ctx)
	for part := range slices.Chunk(spans, maxCheckpointSpans) {
		if err == nil {
			err = s.writeCheckpoint(ctx, part)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		for _, f := range spans { // retry in the next checkpoint
			s.unlisted[f.leaf.Span] = struct{}{}
		}
		return fmt.Errorf("create checkpoint: %w", err)
	}
	s.listed = max(s.listed, accepted)
	return nil
}

// takeUnlisted returns the spans that no checkpoint lists yet, and clears that set.
func (s *Session) takeUnlisted() (accepted int64, spans []finished) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for span := range s.unlisted {
		spans = append(spans, s.done[span])
	}
	clear(s.unlisted)
	return s.accepted, spans
}

func (s *Session) writeCheckpoint(ctx context.Context, spans []finished) error {
	s.mu.Lock()
	seq := s.seq
	s.seq++
	s.mu.Unlock()
	c := checkpoint{params: s.Params, length: s.Length, spans: spans}
	return s.repo.w.PutCheckpoint(ctx, seq, c.encode())
}
