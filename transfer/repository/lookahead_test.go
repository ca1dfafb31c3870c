package repository

import (
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
)

func TestOnlySeriesOfMissesAreAnnounced(t *testing.T) {
	ids := make([]chunk.ID, 2000)
	for i := range ids {
		ids[i] = chunk.ID{byte(i), byte(i >> 8)}
	}
	for name, c := range map[string]struct {
		missing     func(i int) bool
		least, most int
	}{
		"a new disk":     {func(int) bool { return true }, len(ids) - minLookahead, len(ids)},
		"single misses":  {func(i int) bool { return i%2 == 0 }, 0, 0},
		"one new extent": {func(i int) bool { return i >= 500 && i < 600 }, 100 - minLookahead, 200},
		"a known disk":   {func(int) bool { return false }, 0, 0},
	} {
		var at int
		announced := map[chunk.ID]bool{}
		find := withLookahead(func(chunk.ID) (index.Location, int, bool, error) { return index.Location{}, 0, !c.missing(at), nil },
			ids, func(next []chunk.ID) {
				for i, id := range next {
					if announced[id] || id != ids[at+1+i] {
						t.Fatalf("%s: after lookup %d, announcement %d is repeated or out of order", name, at, i)
					}
					announced[id] = true
				}
			})
		for at = range ids {
			if _, _, ok, err := find(ids[at]); err != nil || ok == c.missing(at) {
				t.Fatalf("%s: lookup %d gave %v, %v", name, at, ok, err)
			}
		}
		if n := len(announced); n < c.least || n > c.most {
			t.Errorf("%s: %d ids were announced, want %d to %d", name, n, c.least, c.most)
		}
	}
}
