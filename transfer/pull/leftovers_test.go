package pull

import (
	"os"
	"path/filepath"
	"testing"

	"loggia/transfer/chunk"
)

// An unfinished file may have filled the disk, so it is removed before the next pull writes, unless that pull resumes
// it.
func TestLeftoversAreRemovedBeforeWriting(t *testing.T) {
	name := filepath.Join(t.TempDir(), "disk.raw")
	interrupted := func(root byte) *output {
		t.Helper()
		o, err := openOutput(name, "", chunk.ID{root}, 4, nil, false)
		if err == nil {
			err = o.close(false)
		}
		if err != nil {
			t.Fatal(err)
		}
		return o
	}
	first := interrupted(1)
	if !interrupted(1).used {
		t.Error("the same content was not resumed")
	}
	interrupted(2)
	if _, err := os.Stat(first.partial); err == nil {
		t.Error("the unfinished file of other content is still there")
	}
}
