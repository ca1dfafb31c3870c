// Package serve responds to requests for the chunks and trees of stored disks.
package serve

import (
	"context"
	"errors"
	"fmt"

	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// Options configures how chunks are sent.
type Options struct {
	Pool    *buffer.Pool       // provides memory for reframing chunks
	Decoder frame.Decompressor // decompresses frames that are only partly requested
	Encoder frame.Compressor   // compresses new frames; nil leaves them uncompressed
	// Whole reports whether the client may read every chunk of a frame, so that the frame can be sent as stored. If
	// Whole is nil, every frame can.
	Whole func(refs []chunk.Ref) bool
	// Unchecked skips verifying the frames that are sent as stored, which saves hashing them. The client must verify
	// each one, and request corrupt ones again without this option.
	Unchecked bool
	// Damaged, if not nil, is called for each missing or corrupt frame, so that it can be repaired.
	Damaged func(error)
	// KeepSealed sends whole encrypted frames as they are stored, for a receiver that has the key.
	KeepSealed bool
}

// Holding is a source of chunks: a repository.View, or a repository.Writer with the data that it has so far.
type Holding interface {
	// LookupAll calls found with the index and location of each id that exists.
	LookupAll(ids []chunk.ID, found func(i int, loc index.Location) error) error
	// ReadFrames and ReadFrame read locations from LookupAll, like the methods of repository.Repository.
	ReadFrames(ctx context.Context, locs []index.Location, o repository.ReadOptions, fn repository.UseFrame) error
	ReadFrame(ctx context.Context, loc index.Location, buf []byte) ([]byte, error)
}

// FrameWriter receives the response, as wire.Writer does. It must not retain its arguments.
type FrameWriter interface {
	Frame(refs []chunk.Ref, stored []byte) error
	Missing(ids []chunk.ID) error
}

// Frames sends frames that together hold the wanted chunks. It also sends and returns the ids of chunks that are absent
// or unreadable. A frame is sent as stored if at least half of its uncompressed bytes are wanted. Wanted chunks of
// other frames are reframed, with neighbors kept together. Stored frames are verified against their ids unless
// Options.Unchecked is set. Reframed chunks are always verified.
//
// Frames first uses the memory of ReadFrames, including space for reframing. For any remaining frames, it then takes a
// few MiB from Options.Pool. It never holds both at once, so they can come from the same pool. Errors come from w, the
// store or ctx.
func Frames(ctx context.Context, v Holding, want []chunk.ID, o Options, w FrameWriter) (missing []chunk.ID, err error) {
	frames, absent, err := locate(v, want)
	if err != nil {
		return nil, fmt.Errorf("look up requested chunks: %w", err)
	}
	if err := o.selectWhole(frames); err != nil {
		return nil, fmt.Errorf("look up requested chunks: %w", err)
	}
	s := &sender{Options: o, view: v, out: w}
	if s.key, err = DataKey(ctx, v); err != nil {
		return nil, err
	}
	s.Decoder = frame.WithKey(o.Decoder, s.key)
	left, err := s.sendCoalesced(ctx, frames)
	if err != nil {
		return nil, fmt.Errorf("send frames: %w", err)
	}
	lost, err := s.sendParts(ctx, left)
	if err != nil {
		return nil, fmt.Errorf("send parts of frames: %w", err)
	}
	missing = append(absent, lost...)
	if len(missing) > 0 {
		err = w.Missing(missing)
	}
	return missing, err
}

// sender writes the response to one call of Frames.
type sender struct {
	Options
	view Holding
	out  FrameWriter
	key  *frame.Key // nil if the repository is not encrypted
}

// sendCoalesced reads adjacent frames with few requests and sends them, as stored or reframed. It returns the frames
// that sendParts must read individually: partly wanted frames without a neighbor, those for which reframing lacked
// memory, and all from the first corrupt one on.
func (s *sender) sendCoalesced(ctx context.Context, frames []*frameRequest) (left []*frameRequest, err error) {
	var locs []index.Location
	byFrame := make(map[chunk.ID]*frameRequest, len(frames))
	reframer := s.newInlineReframer(frames)
	for i, p := range frames {
		if p.refs != nil || reframer.left > 0 && hasNeighbor(frames, i) {
			locs = append(locs, p.loc)
			byFrame[p.loc.FrameID] = p
		}
	}

	var writeErr error
	o := repository.ReadOptions{
		Room: reframer.scratchSize(),
		Unchecked: func(loc index.Location) bool {
			return s.Unchecked || byFrame[loc.FrameID].refs == nil // reframing verifies each chunk instead
		},
	}
	err = s.view.ReadFrames(ctx, locs, o, func(loc index.Location, stored, room []byte) error {
		p := byFrame[loc.FrameID]
		if p.refs == nil {
			writeErr = reframer.take(p, stored, room)
			return writeErr
		}
		var corrupt error // sendParts reads such a frame again and reports it
		corrupt, writeErr = s.sendWhole(p, stored)
		p.sent = corrupt == nil && writeErr == nil
		return writeErr
	})

	switch {
	case writeErr != nil:
		return nil, writeErr
	case err != nil && !isDamage(err):
		return nil, err
	}

	for _, p := range frames {
		if !p.sent {
			left = append(left, p)
		}
	}
	return left, nil
}

// hasNeighbor reports whether frames[i] can be read in one request with the previous or next frame. frames must be in
// storage order.
func hasNeighbor(frames []*frameRequest, i int) bool {
	near := func(a, b index.Location) bool {
		return a.Kind == b.Kind && a.Epoch == b.Epoch && a.Pack == b.Pack &&
			b.FrameOffset-a.FrameOffset-int64(a.FrameStored) <= repository.ReadGap
	}
	return i > 0 && near(frames[i-1].loc, frames[i].loc) || i+1 < len(frames) && near(frames[i].loc, frames[i+1].loc)
}

// Frames are reframed during a coalesced read only if the longest frame and the reframing space together fit in
// 1/roomShare of the pool.
const roomShare = 4

// inlineReframer builds new frames from the wanted chunks of partly wanted frames, while ReadFrames delivers those.
// That saves reading each with its own request. It flushes after the last frame.
type inlineReframer struct {
	*sender
	memoryPlan
	framer *framer         // nil until the first frame
	left   int             // frames still expected
	taken  []*frameRequest // frames whose chunks are not all sent yet
}

// newInlineReframer returns a reframer that expects the partly wanted frames that have a neighbor. It expects none if
// it would need more than 1/roomShare of the pool.
func (s *sender) newInlineReframer(frames []*frameRequest) *inlineReframer {
	g := &inlineReframer{sender: s, memoryPlan: s.planMemory(frames)}
	g.slots = 0
	if int64(g.stored+g.room()) > s.Pool.Budget()/roomShare {
		return g
	}
	for i, p := range frames {
		if p.refs == nil && hasNeighbor(frames, i) {
			g.left++
		}
	}
	return g
}

// scratchSize returns the scratch space to request from ReadFrames. Call it before the first frame.
func (g *inlineReframer) scratchSize() int {
	if g.left == 0 {
		return 0
	}
	return g.room()
}

// take collects the wanted chunks of a frame. It leaves the frame unsent, for sendParts, if it is corrupt or room is
// too small. It returns only write errors.
func (g *inlineReframer) take(p *frameRequest, stored, room []byte) error {
	g.left--
	if g.framer == nil && len(room) >= g.room() {
		g.framer = g.memoryPlan.framer(g.sender, room)
	}
	if g.framer == nil {
		return nil
	}
	if err := g.framer.use(p, stored); err == nil {
		g.taken = append(g.taken, p)
	}
	if g.framer.writeErr != nil || g.left > 0 {
		return g.framer.writeErr
	}
	if err := g.framer.flush(); err != nil {
		return err
	}
	for _, p := range g.taken {
		p.sent = true
	}
	return nil
}

// isDamage reports whether an error means that a frame is missing or corrupt, and not that the store has failed.
func isDamage(err error) bool {
	return errors.Is(err, repository.ErrDamaged) || errors.Is(err, repository.ErrMissing)
}

// DataKey returns the key of an encrypted Holding, which must implement repository.KeySource, and nil for any other.
func DataKey(ctx context.Context, v Holding) (*frame.Key, error) {
	if source, ok := v.(repository.KeySource); ok {
		return source.DataKey(ctx)
	}
	return nil, nil
}

// sendWhole sends a stored frame, and decrypts it first unless KeepSealed is set. If decryption fails, it sends nothing
// and returns the error as corrupt.
func (s *sender) sendWhole(p *frameRequest, stored []byte) (corrupt, writeErr error) {
	if s.key == nil || s.KeepSealed || p.loc.Kind != pack.Data && !frame.IsSealed(stored) {
		return nil, s.out.Frame(p.refs, stored)
	}
	err := s.key.Unseal(stored, func(decrypted []byte) error {
		writeErr = s.out.Frame(p.refs, decrypted)
		return nil
	})
	if err != nil {
		return fmt.Errorf("%w: frame %s: %w", repository.ErrDamaged, p.loc.FrameID.Short(), err), nil
	}
	return nil, writeErr
}

// Local is a replication source that reads a repository on the same node, without the network.
type Local struct {
	View    *repository.View
	Options Options
	Label   string // display name
}

// Name implements replicate.Single.
func (l Local) Name() string { return l.Label }

// Fetch implements replicate.Single. Calls of fn do not overlap.
func (l Local) Fetch(ctx context.Context, want []chunk.ID, fn func(stored []byte, refs []chunk.Ref) error) (missing []chunk.ID, err error) {
	l.Options.KeepSealed = true
	return Frames(ctx, l.View, want, l.Options, frameFunc(fn))
}

type frameFunc func(stored []byte, refs []chunk.Ref) error

func (h frameFunc) Frame(refs []chunk.Ref, stored []byte) error { return h(stored, refs) }

// Missing does nothing, because Frames also returns the ids.
func (h frameFunc) Missing([]chunk.ID) error { return nil }
