package hosts

import (
	"testing"

	"loggia/gallery"
)

func TestRevokedContentsKeepTheNewest(t *testing.T) {
	rows := []*gallery.RevokedContent{{Index: 3}, {Index: 1}, {Index: 2}}
	if old := oldestRevokedContents(rows, 3); len(old) != 0 {
		t.Errorf("a limit of 3 drops %+v", old)
	}
	if old := oldestRevokedContents(rows, 2); len(old) != 1 || old[0].Index != 1 {
		t.Errorf("a limit of 2 drops %+v", old)
	}
}
