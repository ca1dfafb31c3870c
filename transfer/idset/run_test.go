package idset

import (
	"errors"
	"testing"

	"loggia/transfer/chunk"
)

func TestChangedFileIsNeverAMiss(t *testing.T) {
	s := New(t.TempDir(), 1)
	defer s.Close()
	err := errors.Join(s.Add(chunk.ID{1}, 0), s.Add(chunk.ID{2}, 0))
	if err == nil {
		_, err = s.runs[0].f.WriteAt([]byte{1}, 20)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Get(chunk.ID{1}); !errors.Is(err, errChanged) {
		t.Errorf("Get: %v", err)
	}
	if err := s.Each(func(chunk.ID) error { return nil }); !errors.Is(err, errChanged) {
		t.Errorf("Each: %v", err)
	}
}
