package machine_test

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/internal/digest"
)

func TestHashAtRecentIndexes(t *testing.T) {
	r := newHarness(t)
	want := map[uint64]digest.Digest{}
	for range 1500 {
		r.now = r.now.Add(time.Second)
		r.do(&command.ExpireClaims{})
		_, want[r.index] = r.m.Hash()
		r.index++ // a Raft entry that is not a command
	}
	last := r.index - 1
	for index, state := range map[uint64]uint64{last: last, last - 1: last - 2, last - 1500: last - 1500} {
		if got, ok := r.m.HashAt(index); !ok || got != want[state] {
			t.Errorf("the hash at %d is not that after entry %d", index, state)
		}
	}
	for _, index := range []uint64{0, 1, last + 1} {
		if _, ok := r.m.HashAt(index); ok {
			t.Errorf("a hash is reported at %d", index)
		}
	}
}
