package positions

import (
	"testing"

	"loggia/testing/harness/seeded"
	"loggia/transfer/index"
)

func TestSetAgreesWithAMap(t *testing.T) {
	random := seeded.Rand(t)
	pick := func() index.Position { // around the borders of pages
		return index.Position{Segment: 2 * random.IntN(3), Chunk: max(0, random.IntN(4)*pageBits+random.IntN(200)-100)}
	}
	var set, which, to Set
	want, moved := map[index.Position]bool{}, map[index.Position]bool{}
	for range 3000 {
		switch at := pick(); random.IntN(8) {
		case 0, 1:
			set.Remove(at)
			delete(want, at)
		case 2:
			which.Add(at)
			moved[at] = true
		default:
			if fresh := set.Add(at); fresh == want[at] {
				t.Fatalf("Add(%v) = %t", at, fresh)
			}
			want[at] = true
		}
	}
	set.Move(&which, &to)
	for range 10000 {
		if at := pick(); set.Has(at) != (want[at] && !moved[at]) || to.Has(at) != moved[at] {
			t.Fatalf("%v: added %t, moved %t, but in the sets: %t, %t", at, want[at], moved[at], set.Has(at), to.Has(at))
		}
	}
	if !set.Touches(2) || set.Touches(1) || set.Touches(5) {
		t.Error("only even segments below 5 have positions")
	}
}
