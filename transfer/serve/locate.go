package serve

import (
	"bytes"
	"cmp"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/wire"
)

// frameRequest is a frame and the chunks that are wanted from it.
type frameRequest struct {
	loc  index.Location
	want []wantedChunk // in order of offset
	refs []chunk.Ref   // all its chunks if it is sent whole, otherwise nil
	sent bool
}

type wantedChunk struct {
	id             chunk.ID
	offset, length uint32
}

// locate returns the frames of the wanted chunks in storage order, and the ids that v lacks. It uses about 100 bytes
// per chunk.
func locate(v Holding, want []chunk.ID) (frames []*frameRequest, absent []chunk.ID, err error) {
	byFrame := make(map[chunk.ID]*frameRequest)
	found := make([]bool, len(want))
	err = v.LookupAll(want, func(i int, loc index.Location) error {
		found[i] = true
		p := byFrame[loc.FrameID]
		if p == nil {
			p = &frameRequest{loc: loc}
			byFrame[loc.FrameID] = p
			frames = append(frames, p)
		}
		p.want = append(p.want, wantedChunk{want[i], loc.PlainOffset, loc.Length})
		return nil
	})
	if err != nil {
		return nil, nil, err
	}

	seen := make(map[chunk.ID]bool)
	for i, id := range want {
		if !found[i] && !seen[id] {
			seen[id] = true
			absent = append(absent, id)
		}
	}

	slices.SortFunc(frames, compareLocations)
	for _, p := range frames {
		slices.SortFunc(p.want, func(a, b wantedChunk) int { return cmp.Compare(a.offset, b.offset) })
		p.want = slices.Compact(p.want)
	}
	return frames, absent, nil
}

func compareLocations(a, b *frameRequest) int {
	return cmp.Or(cmp.Compare(a.loc.Kind, b.loc.Kind), cmp.Compare(a.loc.Epoch, b.loc.Epoch),
		bytes.Compare(a.loc.Pack[:], b.loc.Pack[:]), cmp.Compare(a.loc.FrameOffset, b.loc.FrameOffset))
}

// holds reports whether refs includes all wanted chunks of the frame. It may not, because another pack can split the
// same frame differently, and some of the wanted chunks may have been found there.
func (p *frameRequest) holds(refs []chunk.Ref) bool {
	at := uint32(0)
	want := p.want
	for _, ref := range refs {
		if len(want) > 0 && want[0].offset == at && want[0].id == ref.ID {
			want = want[1:]
		}
		at += ref.Length
	}
	return len(want) == 0
}

// selectWhole marks the frames to send as stored, by setting their refs. It chooses those of which at least half is
// wanted, since reframing them would cost more than it saves, if the client may read all their chunks.
func (o Options) selectWhole(frames []*frameRequest) error {
	for _, p := range frames {
		var wanted uint64
		for _, c := range p.want {
			wanted += uint64(c.length)
		}
		if 2*wanted < uint64(p.loc.FramePlain) {
			continue
		}
		refs, err := p.loc.Chunks()
		if err != nil {
			return err
		}
		if len(refs) <= wire.MaxRefs && (o.Whole == nil || o.Whole(refs)) && p.holds(refs) {
			p.refs = refs
		}
	}
	return nil
}
