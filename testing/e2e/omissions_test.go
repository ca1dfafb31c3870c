package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestListsSayWhatTheyLeaveOut(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	s.bootstrap(t)
	shell := s.with("LOGGIA_SUBSCRIPTION=" + s.vars["LOGGIA_SUBSCRIPTION"])
	notes := func(line, want string) {
		t.Helper()
		if got := shell.says(t, line, 0).err; !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: standard error is %q, want %q", line, got, want)
		}
	}
	job := s.with("LOGGIA_TOKEN=" + strings.TrimSpace(s.ok(t, "token", "create", "job")))
	job.ok(t, "token", "create", "laptop", "--principal", "owner")
	job.ok(t, "token", "create", "spare")
	builder := s.with("LOGGIA_TOKEN=" + strings.TrimSpace(s.ok(t, "token", "create", "builder")))
	disk := image(t, filepath.Join(t.TempDir(), "disk"), 1, 1)
	builder.ok(t, "gallery", "create", "g")
	s.ok(t, "publish", disk, "g/i/1.0.0")
	s.ok(t, "publish", disk, "g/i/2.0.0")

	notes("activity --caller job", "LOGGIA_SUBSCRIPTION")
	notes("activity --caller builder", "")
	notes("activity --subscription "+s.vars["LOGGIA_SUBSCRIPTION"], "")
	notes("activity --scope / --caller job --limit 1 -o json", "--limit")
	notes("activity --scope / --caller job --limit 2", "")
	notes("status --limit 1 -o json", "--limit")
	notes("status --limit 2 -o json", "")

	notes("activity --scope / --caller laptop", `--caller "owner"`)
	s.ok(t, "token", "delete", "laptop", "--yes")
	notes("activity --scope / --caller laptop", `--caller "owner"`)
	notes("activity --scope / --caller nobody", "principal's name")
}
