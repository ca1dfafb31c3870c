package architecture

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// The repository has the real runner with three sections. Each runs the script of its name in bin, if there is one.
const qualifyRepository = `
git init -q; mkdir -p bin; echo /bin >.gitignore; rm -f .ci/results.tsv
runner() {
	echo '#!/usr/bin/env bash
. .ci/sections.sh; names=('"$2"'); choose "$@"
check $1 1 bash -c "echo $1 >>bin/ran; [[ ! -e bin/$1 ]] || . bin/$1"; finish' >"$1"
}
runner .ci/run test; runner .ci/nightly 'fuzz dotnet'
`

func TestQualifyRunsWhatIsMissing(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, ".ci"), os.DirFS("../../.ci")); err != nil {
		t.Fatal(err)
	}
	const commit = "\ngit add -A; git -c user.name=t -c user.email=t@example.org commit -qm x"
	const afterDeadline = "sed -i 's/EPOCHSECONDS >= CI_DEADLINE/1/' .ci/qualify" + commit
	for _, step := range []struct {
		name, before, arguments, ran string
		code                         int
		shows                        string
	}{
		{"no time", qualifyRepository + commit, "0", "", 1, "test\tnot run\nfuzz\tnot run\ndotnet\tnot run"},
		{"a failure", "echo false >bin/fuzz", "5", "test fuzz dotnet", 1, "fuzz\tfailed"},
		{"a skipped test", "echo 'echo --- SKIP: TestA' >bin/fuzz" + commit, "5", "fuzz", 1, "A test was skipped."},
		{"a pass", "echo 'echo covered: 7 seeds' >bin/fuzz", "5", "fuzz", 0, "\t7 seeds"},
		{"committed results", commit, "5", "", 0, "passed 3 of 3"},
		{"a document", "echo x >README.md" + commit, "5", "test", 0, "passed 3 of 3"},
		{"uncommitted code", "echo x >a.go", "5 test", "", 2, "a.go"},
		{"new code", commit, "5 fuzz", "fuzz", 1, "test: passed on earlier code"},
		{"a section that does not fit", `sed -i -E 's/^(test\tpassed\t)[0-9]+/\1900/' .ci/results.tsv`, "5", "dotnet", 1, "last took 900 s"},
		{"another machine", "echo 'echo cannot run here: no NuGet' >bin/dotnet", "20 test dotnet", "test dotnet", 3, "\tno NuGet"},
		{"an unknown section", "", "5 tset", "", 2, "choose from"},
		{"an interrupted section", afterDeadline + "; echo false >bin/fuzz", "5 fuzz", "fuzz", 1, "fuzz\tpassed"},
		{"a failure before the deadline", "echo 'echo --- FAIL: TestA; false' >bin/fuzz", "5 fuzz", "fuzz", 1, "fuzz\tfailed"},
	} {
		cmd := exec.Command("bash", "-c", step.before+"\n: >bin/ran; .ci/qualify "+step.arguments+
			"; code=$?; cat .ci/results.tsv; echo ran: $(<bin/ran).; exit $code")
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}
		out, err := cmd.CombinedOutput()
		shown := strings.Contains(string(out), step.shows) && strings.HasSuffix(string(out), "ran: "+step.ran+".\n")
		if cmd.ProcessState.ExitCode() != step.code || !shown {
			t.Fatalf("%s: want exit code %d, a run of %q and the text %q, got %v:\n%s", step.name, step.code, step.ran, step.shows, err, out)
		}
	}
}

func TestADeadlineEndsASection(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, ".ci"), os.DirFS("../../.ci")); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", "-c", ". .ci/sections.sh; CI_DEADLINE=$EPOCHSECONDS; section long 1 sleep 50; finish")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "timeout after 1 s") {
		t.Errorf("got %v:\n%s", err, out)
	}
}
