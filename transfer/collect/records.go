package collect

import (
	"context"
	"iter"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// listedPack is a pack as one segment lists it.
type listedPack struct {
	index.Pack
	dir   *pack.Directory
	first index.Position // of its first chunk record
}

// frames yields the pack's frames, each with the position of its first chunk record.
func (l listedPack) frames() iter.Seq2[index.Position, *pack.Frame] {
	return func(yield func(index.Position, *pack.Frame) bool) {
		at := l.first
		for i := range l.dir.Frames {
			if !yield(at, &l.dir.Frames[i]) {
				return
			}
			at.Chunk += len(l.dir.Frames[i].Chunks)
		}
	}
}

// records yields the pack's chunks with their positions.
func (l listedPack) records() iter.Seq2[index.Position, chunk.ID] {
	return func(yield func(index.Position, chunk.ID) bool) {
		for first, f := range l.frames() {
			for i := range f.Chunks {
				if !yield(after(first, i), f.Chunks[i].ID) {
					return
				}
			}
		}
	}
}

// after returns the position that comes n records after at.
func after(at index.Position, n int) index.Position {
	at.Chunk += n
	return at
}

func object(p index.Pack) repository.Object {
	return repository.Object{Kind: byte(p.Kind), Epoch: p.Epoch, ID: p.ID}
}

func everySegment(int) bool { return true }

// scan calls fn for the packs of the marked view's segments that chosen accepts, newest first, and reports the progress.
func (r *Run) scan(ctx context.Context, phase Phase, chosen func(segment int) bool, fn func(listedPack) error) error {
	refs := r.marks.view.Refs()
	for segment, ref := range refs {
		if !chosen(segment) {
			continue
		}
		next := index.Position{Segment: segment}
		err := r.marks.view.SegmentPacks(segment, func(p index.Pack, dir *pack.Directory) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			r.progress(phase, segment, len(refs))
			l := listedPack{p, dir, next}
			next.Chunk += dir.Chunks()
			return fn(l)
		})
		if err != nil {
			return err
		}
		want, err := r.marks.view.SegmentChunks(segment)
		if err != nil {
			return err
		}
		if next.Chunk != want { // the marks would belong to other chunks
			return stop(ErrUnreadable, "the packs of index segment %s have %d of its %d chunks", ref.ID.Short(), next.Chunk, want)
		}
	}
	return nil
}
