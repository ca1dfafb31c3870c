package member

import (
	"errors"
	"os"
	"testing"

	"loggia/gallery"
)

func TestRootIsRefusedOnAnotherUsersDirectory(t *testing.T) {
	dir := Dir(t.TempDir())
	if os.Geteuid() == 0 {
		if err := errors.Join(dir.CheckUser(0), os.Chown(string(dir), 65534, 65534)); err != nil {
			t.Fatal(err)
		}
	}
	if err := dir.CheckUser(0); !errors.Is(err, gallery.ErrForbidden) {
		t.Errorf("root: %v", err)
	}
	if err := dir.CheckUser(65534); err != nil {
		t.Errorf("another user: %v", err)
	}
}
