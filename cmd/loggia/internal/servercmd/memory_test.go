package servercmd

import (
	"os"
	"path/filepath"
	"runtime/debug"
	"testing"

	"loggia/node/config"
)

func TestOnlyTheDefaultMemoryLimitGrows(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30)) // as the runtime does for GOMEMLIMIT
	for _, test := range []struct {
		file, env string
		mib       int64
		explicit  bool
	}{
		{"memory: {buffers: 64MiB}", "", 208, false},
		{"", "off", 208, false},
		{"", "1GiB", 1024, true},
		{"memory: {limit: 208MiB}", "", 208, true},
		{"memory: {limit: 300MiB}", "1GiB", 300, true},
	} {
		t.Setenv("GOMEMLIMIT", test.env)
		file := filepath.Join(t.TempDir(), "loggia.yaml")
		if err := os.WriteFile(file, []byte("region: a\nlisten: 127.0.0.1:7000\n"+test.file), 0o600); err != nil {
			t.Fatal(err)
		}
		o, err := config.Load(file, os.LookupEnv, map[string]string{"data": t.TempDir(), "store-path": t.TempDir()})
		if got := memoryBudget(o.Memory); err != nil || got.Base != test.mib<<20 || got.Explicit != test.explicit {
			t.Errorf("%+v: got %+v, %v", test, got, err)
		}
	}
}
