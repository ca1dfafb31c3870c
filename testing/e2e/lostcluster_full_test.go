//go:build full

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRefusalsAfterTheLossOfAClusterNameTheWayOut(t *testing.T) {
	t.Parallel()
	lost, successor, dir := startServers(t, []string{"a"}, nil), startServers(t, []string{"a"}, nil), t.TempDir()
	disk, file := image(t, filepath.Join(dir, "disk"), 1, 1), filepath.Join(dir, "host.yaml")
	join := func(s *servers) string {
		token := writeIn(t, dir, "token", s.ok(t, "host", "join-token", "--scope", "g"))
		return "agent join --token-file " + token + " --name h --follow g/i/latest --driver directory --set path=images --config " + file
	}
	lost.ok(t, "publish", disk, "g/i/1.0.0")
	successor.ok(t, "publish", disk, "g/i/1.0.0")
	lost.says(t, join(lost), 0)
	lost.lose(t, "a")

	lost.says(t, "server --config "+lost.conf["a"], 1, "loggia rescue")

	if r := successor.with("LOGGIA_RETRY_TIMEOUT=0").run(t, strings.Fields(join(successor))...); r.code == 0 {
		t.Error("the file of the lost cluster was accepted")
	} else {
		wantTexts(t, r.err, "move the file away")
	}
	if err := os.Rename(file, file+".old"); err != nil {
		t.Fatal(err)
	}
	successor.says(t, join(successor), 0)
}

// storeUnavailable is the recorded state. The note of a failed listing can have the same word earlier.
const storeUnavailable = `"state": "unavailable"`

// A version whose only store is down exists, but nobody can read it.
func TestRepeatedPublishFailsWhileTheStoreIsDown(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	publish := "publish " + image(t, filepath.Join(t.TempDir(), "disk"), 1, 1) + " g/i/1.0.0 --wait none"
	s.says(t, publish, 0, "is durable in a")

	if err := os.Rename(s.store("a"), s.store("a")+".away"); err != nil {
		t.Fatal(err)
	}
	s.awaitText(t, storeUnavailable, "store", "list", "-o", "json")
	s.says(t, publish, 6, "cannot be read now")
}
