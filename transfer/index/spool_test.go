package index

import (
	"errors"
	"io"
	"testing"
)

func TestChangedSpoolIsRefused(t *testing.T) {
	s := spool{dir: t.TempDir()}
	defer s.reset()
	err := errors.Join(s.write(make([]byte, spoolMemory+1)), s.copyTo(io.Discard))
	if err == nil {
		_, err = s.f.WriteAt([]byte{1}, 20)
	}
	if err != nil {
		t.Fatal(err)
	}
	if s.copyTo(io.Discard) == nil {
		t.Error("the changed bytes went into a segment")
	}
}
