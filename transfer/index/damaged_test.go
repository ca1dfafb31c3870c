package index

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"loggia/transfer/chunk"
)

// A frame that extends beyond its pack, or a chunk beyond its frame, fails single and batch lookups of that data. Other
// lookups are unaffected.
func TestOutOfBoundsRecordsAreDamaged(t *testing.T) {
	p, ids := together()
	const bad, stored, plain = 5, 200_000, 20 * 20_000 // 16 frames of 20 chunks each
	before, last, behind := ids[bad*20-1], ids[bad*20+19], ids[bad*20+20]
	for name, c := range map[string]struct {
		at    int64 // offset in the frame's record
		value int64
	}{
		"frame too far back": {36, p.p.Size - stored + 1},
		"frame too long":     {40, p.p.Size - bad*stored + 1},
		"chunk too long":     {44, plain - 1},
	} {
		s := write(t, 0, p)[0]
		b := make([]byte, s.Size())
		if _, err := s.ReadAt(b, 0); err != nil {
			t.Fatal(err)
		}
		binary.LittleEndian.PutUint32(b[s.head.frameAt()+bad*frameSize+c.at:], uint32(c.value))
		s.r = bytes.NewReader(b)
		if _, ok, err := s.Lookup(last); ok || !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: Lookup = %v, %v, want ErrDamaged", name, ok, err)
		}
		found := 0
		if err := listOf(s).LookupAll([]chunk.ID{before, last}, func(int, Location) error { found++; return nil }); found != 1 || !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: LookupAll finds %d, %v, want the one before and ErrDamaged", name, found, err)
		}
		for _, id := range []chunk.ID{before, behind} {
			if _, ok, err := s.Lookup(id); !ok || err != nil {
				t.Errorf("%s: Lookup of a neighbour = %v, %v", name, ok, err)
			}
		}
	}
}
