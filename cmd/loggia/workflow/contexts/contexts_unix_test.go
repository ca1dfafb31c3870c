//go:build unix

package contexts

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestDiscoveryKeepsASymbolicLink(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	path, _ := filePath()
	target := filepath.Join(t.TempDir(), "dotfile")
	err := errors.Join(Add("a", Context{}, false), os.Rename(path, target), os.Symlink(target, path),
		SetFallbacks("a", nil, Discovery{Fallbacks: []string{"https://b"}, Discovered: time.Now()}))
	if got, linkErr := os.Readlink(path); err != nil || got != target {
		t.Errorf("the link leads to %q: %v, %v", got, err, linkErr)
	}
}
