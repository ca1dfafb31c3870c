package idset

import (
	"encoding/binary"
	"testing"

	"loggia/transfer/chunk"
)

// A set spills early while others hold the shared limit, and grows again once they are closed.
func TestSetsShareOneLimit(t *testing.T) {
	id := func(n int) (id chunk.ID) {
		binary.BigEndian.PutUint64(id[:], uint64(n)*0x9e3779b97f4a7c15)
		return id
	}
	fill := func(s *Set, from, to int) {
		for n := from; n < to; n++ {
			if err := s.Add(id(n), uint64(n)); err != nil {
				t.Fatal(err)
			}
		}
	}
	before := sharedReserved.Load()
	large, late := New(t.TempDir(), 2*sharedLimit), New(t.TempDir(), 0)
	fill(large, 0, reserveStep+sharedLimit-int(before))
	fill(late, 0, 2*reserveStep)
	if len(large.runs) != 0 || late.memory.Len() > reserveStep {
		t.Errorf("the first set has %d runs, and the second has %d entries in memory", len(large.runs), late.memory.Len())
	}
	large.Close()
	large.Close()
	fill(late, 2*reserveStep, 4*reserveStep)
	if late.memory.Len() != 3*reserveStep {
		t.Errorf("%d entries in memory after the first set was closed, want %d", late.memory.Len(), 3*reserveStep)
	}
	for n := 0; n < 4*reserveStep; n += 1000 {
		if v, ok, err := late.Get(id(n)); err != nil || !ok || v != uint64(n) {
			t.Fatalf("entry %d: %d, %t, %v", n, v, ok, err)
		}
	}
	late.Close()
	if got := sharedReserved.Load(); got != before {
		t.Errorf("%d entries are reserved after all sets were closed, want %d", got, before)
	}
}
