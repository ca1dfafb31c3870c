package serve

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
	"loggia/transfer/wire"
)

// parallelReads limits concurrent reads of individual frames.
const parallelReads = 4

// sendParts reads frames individually, a few at a time, and sends their wanted chunks. It returns the wanted chunks of
// unreadable frames.
func (s *sender) sendParts(ctx context.Context, frames []*frameRequest) (lost []chunk.ID, err error) {
	if len(frames) == 0 {
		return nil, nil
	}

	n := s.planMemory(frames)
	mem, err := s.Pool.Get(ctx, n.total())
	if err != nil {
		return nil, fmt.Errorf("allocate memory to frame chunks: %w", err)
	}
	defer mem.Release()

	f := n.framer(s, mem.Bytes())
	for batch := range slices.Chunk(frames, n.slots) {
		errs, err := f.read(ctx, batch)
		if err != nil {
			return nil, err
		}
		for i, p := range batch {
			if errs[i] == nil {
				errs[i] = f.use(p, f.slots[i][:p.loc.FrameStored])
			}
			if f.writeErr != nil {
				return nil, f.writeErr
			}
			if errs[i] != nil {
				lost = append(lost, s.reportLost(p, errs[i])...)
			}
		}
	}
	return lost, f.flush()
}

// reportLost reports a damaged frame and returns its wanted chunks.
func (s *sender) reportLost(p *frameRequest, err error) (ids []chunk.ID) {
	if s.Damaged != nil {
		s.Damaged(err)
	}
	for _, c := range p.want {
		ids = append(ids, c.id)
	}
	return ids
}

// memoryPlan holds the buffer sizes for reframing, in bytes.
type memoryPlan struct {
	slots  int // frames read at once
	stored int // longest stored frame
	plain  int // longest frame to decompress, plus frame.Slack
	gather int // uncompressed size of a new frame
}

func (s *sender) planMemory(frames []*frameRequest) memoryPlan {
	n := memoryPlan{slots: min(parallelReads, len(frames))}
	sum := 0
	longest := 0
	for _, p := range frames {
		n.stored = max(n.stored, int(p.loc.FrameStored))
		if p.refs != nil {
			continue
		}
		n.plain = max(n.plain, int(p.loc.FramePlain)+frame.Slack)
		for _, c := range p.want {
			sum += int(c.length)
			longest = max(longest, int(c.length))
		}
	}
	n.gather = max(longest, min(sum, frame.DefaultTarget))
	for n.slots > 1 && int64(n.total()) > s.Pool.Budget()/4 {
		n.slots--
	}
	return n
}

func (n memoryPlan) total() int { return n.slots*n.stored + n.room() }

// room returns the space needed to decompress a frame, collect chunks and encode them.
func (n memoryPlan) room() int { return n.plain + n.gather + frame.Bound(n.gather) }

// framer builds new frames from chunks, in memory from the pool.
type framer struct {
	*sender
	slots    [][]byte
	plain    []byte // buffer for the decompressed source frame
	gather   []byte // chunks of the next frame
	refs     []chunk.Ref
	stored   []byte // buffer for the outgoing frame
	hasher   chunk.Hasher
	writeErr error // error from the FrameWriter; ends the response
}

func (n memoryPlan) framer(s *sender, mem []byte) *framer {
	take := func(size int) []byte {
		b := mem[:size:size]
		mem = mem[size:]
		return b
	}
	f := &framer{sender: s}
	for range n.slots {
		f.slots = append(f.slots, take(n.stored))
	}
	f.plain = take(n.plain)
	f.gather = take(n.gather)[:0]
	f.stored = take(frame.Bound(n.gather))
	return f
}

// read reads one frame into each slot, concurrently. It returns each frame's ErrMissing or ErrDamaged in the slice. Any
// other error ends all reads.
func (f *framer) read(ctx context.Context, batch []*frameRequest) ([]error, error) {
	errs := make([]error, len(batch))
	g, ctx := errgroup.WithContext(ctx)
	for i, p := range batch {
		g.Go(func() error {
			_, err := f.view.ReadFrame(ctx, p.loc, f.slots[i])
			if isDamage(err) {
				errs[i], err = err, nil
			}
			return err
		})
	}
	return errs, g.Wait()
}

// use sends a frame whole or collects its wanted chunks. It returns an error if the frame does not match the index, and
// then uses none of it. Write errors are stored in f.writeErr.
func (f *framer) use(p *frameRequest, stored []byte) error {
	if p.refs != nil {
		var corrupt error
		corrupt, f.writeErr = f.sendWhole(p, stored)
		return corrupt
	}

	plain, err := frame.Decode(f.plain[:0], stored, f.Decoder)
	if err != nil {
		return fmt.Errorf("%w: frame %s: %w", repository.ErrDamaged, p.loc.FrameID.Short(), err)
	}

	f.hasher.Reset() // discard input left by a frame that was too short
	for _, c := range p.want {
		if uint64(c.offset)+uint64(c.length) > uint64(len(plain)) {
			return fmt.Errorf("%w: chunk %s of frame %s", repository.ErrDamaged, c.id.Short(), p.loc.FrameID.Short())
		}
		f.hasher.Add(plain[c.offset : c.offset+c.length])
	}
	for i, id := range f.hasher.IDs() {
		if c := p.want[i]; id != c.id {
			return fmt.Errorf("%w: chunk %s of frame %s", repository.ErrDamaged, c.id.Short(), p.loc.FrameID.Short())
		}
	}

	for _, c := range p.want {
		f.writeErr = f.add(c.id, plain[c.offset:c.offset+c.length])
		if f.writeErr != nil {
			return nil
		}
	}
	return nil
}

func (f *framer) add(id chunk.ID, data []byte) error {
	if len(f.gather)+len(data) > cap(f.gather) || len(f.refs) == wire.MaxRefs {
		if err := f.flush(); err != nil {
			return err
		}
	}
	f.gather = append(f.gather, data...)
	f.refs = append(f.refs, chunk.Ref{ID: id, Length: uint32(len(data))})
	return nil
}

func (f *framer) flush() error {
	if len(f.refs) == 0 {
		return nil
	}
	stored, _, err := frame.Encode(f.stored[:0], f.gather, f.Encoder)
	if err != nil {
		return err
	}
	if err := f.out.Frame(f.refs, stored); err != nil {
		return err
	}
	f.gather = f.gather[:0]
	f.refs = f.refs[:0]
	return nil
}
