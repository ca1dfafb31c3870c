//go:build linux

package architecture

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWeeklySectionsWatchExistingPaths(t *testing.T) {
	script, err := os.ReadFile("../../.ci/nightly")
	if err != nil {
		t.Fatal(err)
	}
	lists := regexp.MustCompile(`\[\w+\]="([^"]*)"`).FindAllSubmatch(script, -1)
	if len(lists) != 2 {
		t.Fatalf("found %d weekly sections, want 2", len(lists))
	}
	for _, list := range lists {
		for _, path := range strings.Fields(string(list[1])) {
			if _, err := os.Stat(filepath.Join("../..", path)); err != nil {
				t.Error(err)
			}
		}
	}
}

func TestWeeklySectionsAreDueOnSundaysAndAfterAChange(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, ".ci"), os.DirFS("../../.ci")); err != nil {
		t.Fatal(err)
	}
	shell := func(script string, env ...string) string {
		t.Helper()
		cmd := exec.Command("bash", "-ec", script)
		cmd.Dir = dir
		cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}, env...)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	commit := func(file string, age time.Duration) {
		t.Helper()
		shell(`mkdir -p "$(dirname $FILE)"; echo x >>$FILE; git add .; git -c user.name=t -c user.email=t@example.org commit -qm x`,
			"FILE="+file, "GIT_COMMITTER_DATE="+time.Now().Add(-age).Format(time.RFC3339))
	}
	want := func(what, weekday string, skipped ...string) {
		t.Helper()
		due := strings.Fields(shell(`date() { echo $DAY; }; export -f date; bash .ci/nightly --due`, "DAY="+weekday))
		got := slices.DeleteFunc(strings.Fields(shell("bash .ci/nightly --list")), func(s string) bool { return slices.Contains(due, s) })
		if !slices.Equal(got, skipped) {
			t.Errorf("%s: %v are skipped, want %v", what, got, skipped)
		}
	}
	shell("git init -q")
	commit("README.md", time.Hour)
	want("without history", "1")
	shell("rm -rf .git; git init -q")
	commit("agent/agent.go", 30*time.Hour)
	commit("README.md", time.Hour)
	want("after another change", "1", "hosts", "boot")
	want("on a Sunday", "7")
	commit("agent/agent.go", time.Hour)
	want("after a change to the agent", "1", "boot")
}
