package download

import (
	"context"
	"slices"

	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// loadedFrame is a frame from another replica with its stored bytes, which are shared and must not be modified.
type loadedFrame struct {
	*remoteFrame
	bytes []byte
}

func newLoadedFrame(domain gallery.Domain, stored []byte, refs []chunk.Ref) loadedFrame {
	f := &remoteFrame{domain: domain, id: frame.ID(stored), stored: len(stored), refs: slices.Clone(refs)}
	return loadedFrame{f, slices.Clone(stored)}
}

// remoteView is a serve.Holding of frames from other replicas. They are thus sent by the same rules as local ones, and a
// client gets no chunk that it may not read.
type remoteView struct {
	key    *frame.Key // nil if the domain is not encrypted
	frames []loadedFrame
	chunks map[chunk.ID]loadedFrame
}

func (v *remoteView) add(f loadedFrame) {
	f.used.Store(true)
	if v.position(f) >= 0 {
		return
	}
	v.frames = append(v.frames, f)
	for _, ref := range f.refs {
		if len(f.refs) > v.chunks[ref.ID].count() { // a whole frame rather than a part of it
			v.chunks[ref.ID] = f
		}
	}
}

func (f loadedFrame) count() int {
	if f.remoteFrame == nil {
		return 0
	}
	return len(f.refs)
}

func (v *remoteView) position(f loadedFrame) int {
	return slices.IndexFunc(v.frames, func(other loadedFrame) bool { return other.remoteFrame == f.remoteFrame })
}

func (v *remoteView) has(id chunk.ID) bool { return v.chunks[id].count() > 0 }

// DataKey implements repository.KeySource.
func (v *remoteView) DataKey(context.Context) (*frame.Key, error) { return v.key, nil }

// LookupAll implements serve.Holding. Each frame has its position as its epoch, so that none is another's neighbor.
func (v *remoteView) LookupAll(ids []chunk.ID, found func(int, index.Location) error) error {
	for i, id := range ids {
		f, ok := v.chunks[id]
		if !ok {
			continue
		}
		loc := index.Location{Kind: pack.Data, Epoch: uint64(v.position(f)), FrameID: f.id, FrameStored: uint32(f.stored)}
		for _, ref := range f.refs {
			if ref.ID == id {
				loc.PlainOffset, loc.Length = loc.FramePlain, ref.Length
			}
			loc.FramePlain += ref.Length
		}
		if err := found(i, loc.Holding(f.refs)); err != nil {
			return err
		}
	}
	return nil
}

// ReadFrame implements serve.Holding.
func (v *remoteView) ReadFrame(_ context.Context, loc index.Location, buf []byte) ([]byte, error) {
	return append(buf[:0], v.frames[loc.Epoch].bytes...), nil
}

// ReadFrames implements serve.Holding. It has no scratch space, which only neighbors need.
func (v *remoteView) ReadFrames(_ context.Context, locs []index.Location, _ repository.ReadOptions, fn repository.UseFrame) error {
	for _, loc := range locs {
		if err := fn(loc, v.frames[loc.Epoch].bytes, nil); err != nil {
			return err
		}
	}
	return nil
}
