//go:build unix

package userdir

import (
	"os/user"
	"path/filepath"
	"testing"
)

func TestDirectories(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		locate             func() (string, error)
		variable, fallback string
	}{{Cache, "XDG_CACHE_HOME", ".cache"}, {State, "XDG_STATE_HOME", ".local/state"}, {Config, "XDG_CONFIG_HOME", ".config"}} {
		expect := func(value, home, parent string) {
			t.Helper()
			t.Setenv(c.variable, value)
			t.Setenv("HOME", home)
			if got, err := c.locate(); err != nil || got != filepath.Join(parent, "loggia") {
				t.Errorf("%s=%s HOME=%s: got %q, %v", c.variable, value, home, got, err)
			}
		}
		expect("/xdg", "/home/u", "/xdg")
		expect("", "/home/u", "/home/u/"+c.fallback)
		expect("", "", filepath.Join(me.HomeDir, c.fallback))
	}
}
