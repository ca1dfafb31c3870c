package replicate

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// Mark is a cursor in a peer's announcements. The zero value is the beginning.
type Mark struct {
	Epoch uint64 // epoch of the peer's lease
	Seq   uint64 // number of announcements in that epoch
}

// SpanPieces is a set of pieces of one span: bit i is group i.
type SpanPieces struct {
	Span int64
	Mask uint32
}

// Have announces the pieces that a peer has received since the Mark in the request. If that Mark was from another
// epoch, the announcement starts from the beginning and replaces all earlier ones.
type Have struct {
	Mark  // the cursor for the next request
	Spans []SpanPieces
}

// The encoding of an announcement (docs/reference/formats/wire.md).
const (
	haveVersion = 1
	haveHeader  = 4 + 4 + 8 + 8
	haveEntry   = 8 + 4
	maxHave     = 1 << 16 // spans in one announcement

	// MaxHaveSize bounds an announcement, in bytes.
	MaxHaveSize = haveHeader + maxHave*haveEntry
)

const haveMagic = "LgHv"

// ErrHave reports a malformed announcement.
var ErrHave = errors.New("invalid piece announcement")

// Encode returns the announcement in the format of docs/reference/formats/wire.md.
func (h Have) Encode() []byte {
	b := append(make([]byte, 0, haveHeader+len(h.Spans)*haveEntry), haveMagic...)
	b = append(b, haveVersion, 0, 0, 0)
	b = binary.LittleEndian.AppendUint64(b, h.Epoch)
	b = binary.LittleEndian.AppendUint64(b, h.Seq)
	for _, s := range h.Spans {
		b = binary.LittleEndian.AppendUint64(b, uint64(s.Span))
		b = binary.LittleEndian.AppendUint32(b, s.Mask)
	}
	return b
}

// DecodeHave parses the output of Encode. It returns ErrHave for any other input.
func DecodeHave(b []byte) (Have, error) {
	if len(b) < haveHeader || string(b[:4]) != haveMagic || b[5]|b[6]|b[7] != 0 {
		return Have{}, fmt.Errorf("%w: no header", ErrHave)
	}
	if b[4] != haveVersion {
		return Have{}, fmt.Errorf("%w: version %d", ErrHave, b[4])
	}
	h := Have{Mark: Mark{Epoch: binary.LittleEndian.Uint64(b[8:]), Seq: binary.LittleEndian.Uint64(b[16:])}}
	b = b[haveHeader:]
	if len(b)%haveEntry != 0 || len(b)/haveEntry > maxHave {
		return Have{}, fmt.Errorf("%w: %d bytes of spans", ErrHave, len(b))
	}
	last := int64(-1)
	for ; len(b) > 0; b = b[haveEntry:] {
		s := SpanPieces{Span: int64(binary.LittleEndian.Uint64(b)), Mask: binary.LittleEndian.Uint32(b[8:])}
		if s.Span <= last || s.Mask == 0 {
			return Have{}, fmt.Errorf("%w: span %d after %d, mask %x", ErrHave, s.Span, last, s.Mask)
		}
		last = s.Span
		h.Spans = append(h.Spans, s)
	}
	return h, nil
}

// fold returns one entry per span, with the union of that span's masks, sorted by span.
func fold(all []SpanPieces) []SpanPieces {
	all = slices.Clone(all)
	slices.SortFunc(all, func(a, b SpanPieces) int { return cmp.Compare(a.Span, b.Span) })
	out := all[:0]
	for _, s := range all {
		if n := len(out); n > 0 && out[n-1].Span == s.Span {
			out[n-1].Mask |= s.Mask
			continue
		}
		out = append(out, s)
	}
	return out
}
