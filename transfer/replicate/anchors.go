package replicate

import (
	"context"

	"loggia/transfer/chunk"
)

// Anchor is a chunk that the target has, next to one that it lacks. A disk that has many of the anchors probably has the
// older form of the missing data too.
type Anchor struct {
	Span int64
	ID   chunk.ID
}

const (
	// anchorLeaves is how many changed spans a run compares before it calls DeltaOptions.Choose.
	anchorLeaves = 8
	maxAnchors   = 4096
)

// noteAnchors collects the anchors of a span, while the base of the deltas is not chosen.
func (s *differ) noteAnchors(span int64, refs []chunk.Ref) {
	for i := 0; s.choose != nil && i < len(refs) && len(s.anchors) < maxAnchors; i++ {
		besideMissing := s.missing[max(i-1, 0)] || s.missing[min(i+1, len(refs)-1)]
		if besideMissing && !s.missing[i] {
			s.anchors = append(s.anchors, Anchor{span, refs[i].ID})
		}
	}
}

// chooseBase calls DeltaOptions.Choose once. That must precede the first piece, because requests read the result.
func (s *differ) chooseBase(ctx context.Context) {
	if s.choose == nil {
		return
	}
	if chosen := s.choose(ctx, s.anchors); chosen != nil {
		s.r.deltas.DeltaOptions = *chosen
	} else {
		s.r.deltas.policy.Abandon()
	}
	s.choose, s.anchors = nil, nil
}
