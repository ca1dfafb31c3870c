package pullcmd

import (
	"path/filepath"
	"testing"
)

func TestNBDWithoutHome(t *testing.T) {
	t.Setenv("HOME", "")
	t.Setenv("XDG_CACHE_HOME", "")
	o := nbdOptions{socket: "disk.sock"}
	if err := o.resolve("0600", "1GiB"); err != nil || !filepath.IsAbs(o.lazy.CacheDir) {
		t.Errorf("cache %q: %v", o.lazy.CacheDir, err)
	}
}
