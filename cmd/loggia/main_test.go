package main

import (
	"runtime/debug"
	"testing"
)

func TestBuildVersion(t *testing.T) {
	const pseudo = "v0.0.0-20261225111800-0123456789ab+dirty"
	for recorded, want := range map[string]string{"v1.2.0": "v1.2.0", pseudo: pseudo, "(devel)": "dev", "": "dev"} {
		if got := buildVersion(&debug.BuildInfo{Main: debug.Module{Version: recorded}}, true); got != want {
			t.Errorf("recorded version %q: got %q, want %q", recorded, got, want)
		}
	}
	if got := buildVersion(nil, false); got != "dev" {
		t.Errorf("without build information: got %q", got)
	}
}
