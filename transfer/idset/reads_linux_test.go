package idset

import (
	"testing"

	"loggia/testing/harness/fileio"
)

// A pull looks up every chunk of the disk before it adds it.
func TestAbsentIDsAreRarelyRead(t *testing.T) {
	const ids = 3000
	s := New(t.TempDir(), 100)
	defer s.Close()
	reads := fileio.Count(t, func() {
		for n := range uint64(ids) {
			if fresh, err := s.AddNew(idOf(n), n); !fresh || err != nil {
				t.Fatalf("AddNew(%d) = %v, %v", n, fresh, err)
			}
		}
	})
	if reads.Calls > ids/5 {
		t.Errorf("%d reads for %d new ids", reads.Calls, ids)
	}
}
