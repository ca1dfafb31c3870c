package hostfs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestRenameOverAnOpenReadOnlyFile(t *testing.T) {
	from, to := filepath.Join(t.TempDir(), "new"), filepath.Join(t.TempDir(), "old")
	if err := errors.Join(os.WriteFile(from, []byte("new"), 0o600), os.WriteFile(to, nil, 0o400)); err != nil {
		t.Fatal(err)
	}
	reader, err := os.Open(to)
	if err != nil {
		t.Fatal(err)
	}
	if err := Rename(from, to); err == nil || !strings.Contains(err.Error(), "close the programs") {
		t.Errorf("while the file stays open: %v", err)
	}
	if info, err := os.Stat(to); err != nil || info.Mode()&0o200 != 0 {
		t.Errorf("the failure left the file writable: %v", err)
	}
	time.AfterFunc(10*time.Millisecond, func() { reader.Close() })
	if err := Rename(from, to); err != nil {
		t.Errorf("when the file is closed soon: %v", err)
	}
}
