package intake

import (
	"bytes"
	"context"
	"fmt"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/repository"
)

// Result describes a committed upload, with the values that the Raft command Complete needs.
type Result struct {
	Root   digest.Digest // identifies the content
	Table  digest.Digest // root of the frame table
	Size   int64         // guest bytes
	Data   int64         // guest bytes outside holes
	Stored int64         // stored size of the table's frames; a frame counts once per span that lists it
	New    int64         // stored bytes added by this upload, including earlier sessions
	Index  repository.Tidy
	Used   int64 // the share of Stored that the disk's chunks take
	Reused bool  // the disk depends on data that was stored before, and that this upload has not verified
}

// Commit completes the upload. It makes all data durable, builds the trees from the finished spans and writes the
// segments and the version record. A span that was never sent is a hole. Until Close, repeating the call with the same
// root returns the same result. A rejected commit leaves the session open, so the client can send what is missing.
//
// Errors: ErrRoot, ErrUnresolved, ErrClosed, and store errors.
func (s *Session) Commit(ctx context.Context, root digest.Digest) (Result, error) {
	ctx, release, err := s.acquireSlots(ctx, maxParallel)
	if err != nil {
		return Result{}, err
	}
	defer release()
	if s.result != nil {
		if s.result.Root != root {
			return Result{}, &RootError{Want: root, Got: s.result.Root}
		}
		return *s.result, nil
	}
	if err := s.unresolved(); err != nil {
		return Result{}, err
	}
	r, err := s.build(ctx, root)
	if err != nil {
		return Result{}, fmt.Errorf("commit upload: %w", err)
	}
	s.result = &r
	return r, nil
}

// unresolved returns an error if a leaf still waits for a chunk. It names the lowest missing id in the first such span.
func (s *Session) unresolved() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	var first *pending
	for _, p := range s.pending {
		if first == nil || p.span < first.span {
			first = p
		}
	}
	if first == nil {
		return nil
	}
	err := &UnresolvedError{Span: first.span}
	for id := range first.missing {
		if err.Chunk.IsZero() || bytes.Compare(id[:], err.Chunk[:]) < 0 {
			err.Chunk = id
		}
	}
	return err
}

// build builds the trees. It stores them only if the root matches the client's.
func (s *Session) build(ctx context.Context, want digest.Digest) (Result, error) {
	spans := s.finished()
	discard := func(context.Context, chunk.ID, []byte) error { return nil }
	root, err := s.manifest(ctx, spans, discard)
	if err != nil {
		return Result{}, err
	}
	if got := root.ID(); got != want {
		return Result{}, &RootError{Want: want, Got: got}
	}

	if _, err := s.manifest(ctx, spans, s.repo.addNode); err != nil {
		return Result{}, err
	}
	table, err := s.table(ctx, root, spans)
	if err != nil {
		return Result{}, err
	}

	// Checkpoint the finished spans, so that a later session can adopt them if the Raft command is never committed.
	if err := s.checkpointIfDue(ctx, 1); err != nil {
		return Result{}, err
	}

	segments, err := s.repo.w.Finish(ctx, root.ID(), table.ID(), root.Length)
	if err != nil {
		return Result{}, err
	}
	listed, err := s.repo.w.Tidy(ctx, s.View, segments)
	if err != nil {
		return Result{}, err
	}

	added := s.Durable()
	return Result{
		Root:   root.ID(),
		Table:  table.ID(),
		Size:   root.Length,
		Data:   root.Data,
		Stored: table.Stored,
		New:    added,
		Index:  listed,
		Used:   min(max(usedBy(spans), added), table.Stored), // frames padded with unused chunks count in full
		Reused: s.repo.reused.Load(),
	}, nil
}

func usedBy(spans []finished) (stored int64) {
	for _, f := range spans {
		stored += f.used
	}
	return stored
}

func (s *Session) manifest(ctx context.Context, spans []finished, put manifest.PutFunc) (manifest.Root, error) {
	b, err := manifest.NewBuilder(s.Params, s.Length, put)
	if err != nil {
		return manifest.Root{}, err
	}
	for _, f := range spans {
		if err := b.AddRef(f.leaf); err != nil {
			return manifest.Root{}, err
		}
	}
	return b.Finish(ctx)
}

func (s *Session) table(ctx context.Context, root manifest.Root, spans []finished) (manifest.Table, error) {
	b := manifest.NewTableBuilder(root, s.repo.addNode)
	for _, f := range spans {
		if err := b.AddRef(f.table); err != nil {
			return manifest.Table{}, err
		}
	}
	return b.Finish(ctx)
}
