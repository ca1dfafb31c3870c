package compat

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/node/recovery"
	"loggia/testing/harness/scale"
)

// fixture is a private copy of one stage of the archive.
type fixture string

var (
	releases = []string{"1972e91", "73016d7", "906ea47c", "fd523019", "0d42116c", "d77b50a4", "c412509a", "2db24aa6", "2ed26e89", "e46417e2", "5e80981e"}
	// hostReleases have an agent and gallery files.
	hostReleases = []string{"fd523019", "0d42116c", "d77b50a4", "c412509a", "2db24aa6", "2ed26e89", "e46417e2", "5e80981e"}
	// catalogReleases keep a catalog in each store.
	catalogReleases = []string{"c412509a", "2db24aa6", "2ed26e89", "e46417e2", "5e80981e"}

	// allStages are a data directory with a Raft log only, and one that also has a Raft snapshot.
	allStages = []string{"log", "snapshot"}
	// anyStage is for tests whose subject is not how the data directory is read.
	anyStage = scale.Of([]string{"snapshot"}, allStages)
)

// eachFixture runs test on the given stages of the given releases.
func eachFixture(t *testing.T, releases, stages []string, test func(*testing.T, fixture)) {
	for _, release := range releases {
		t.Run(release, func(t *testing.T) { eachStage(t, release, stages, test) })
	}
}

func eachStage(t *testing.T, release string, stages []string, test func(*testing.T, fixture)) {
	for _, stage := range stages {
		t.Run(stage, func(t *testing.T) {
			dir := t.TempDir()
			out, err := exec.Command("tar", "-xzf", "testdata/"+release+".tar.gz", "-C", dir, stage).CombinedOutput()
			if err != nil {
				t.Fatalf("extract the fixture: %v\n%s", err, out)
			}
			test(t, fixture(filepath.Join(dir, stage)))
		})
	}
}

func (f fixture) path(name string) string { return filepath.Join(string(f), name) }

func (f fixture) read(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(f.path(name))
	check(t, err)
	return content
}

func (f fixture) line(t *testing.T, name string) string {
	t.Helper()
	return strings.TrimSpace(string(f.read(t, name)))
}

// state returns the cluster state that the released binary wrote to the backup.
func (f fixture) state(t *testing.T) *state.View {
	t.Helper()
	return readBackup(t, f.read(t, "backup"))
}

func readBackup(t *testing.T, backup []byte) *state.View {
	t.Helper()
	m := machine.New()
	_, err := recovery.ReadBackup(bytes.NewReader(backup), m)
	check(t, err)
	return m.View()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
