package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// hostFile adds a host that follows g/i/stable. Its check fails while dir has a file that is named like the version.
func (u user) hostFile(t *testing.T, dir, name string, flags ...string) string {
	return writeIn(t, dir, name+"/host.yaml", u.ok(t, append([]string{"host", "add", name, "--scope", "g"}, flags...)...)+`
state: state
images:
  - follow: g/i/stable
    keep: 2
    check: [sh, -c, 'seq 300; echo verdict; test ! -e "../$LOGGIA_VERSION"']
    directory: {path: images}
`)
}

func (u user) awaitReadyHosts(t *testing.T, want int) {
	t.Helper()
	eventually(t, fmt.Sprint(want, " ready hosts"), func() error {
		if got := len(read[[]v1.Host](t, u, "host", "list", "--state", "ready")); got != want {
			return fmt.Errorf("got %d", got)
		}
		return nil
	})
}

func TestRolloutCommands(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a"), t.TempDir()
	c.ok(t, "publish", image(t, filepath.Join(dir, "first"), 2, 1), "g/i/1.0.0")
	c.ok(t, "publish", image(t, filepath.Join(dir, "second"), 2, 2), "g/i/2.0.0")
	c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	for _, name := range []string{"canary", "shop", "kiosk"} {
		start(t, filepath.Join(dir, name, "log"), "agent", "--config", c.hostFile(t, dir, name, "--label", "ring="+name))
	}
	c.awaitReadyHosts(t, 3)
	const begin, old = "rollout start g/i/stable latest --waves ring=canary,100%", "i-1.0.0.raw i-stable.raw>i-1.0.0.raw"
	c.says(t, "rollout status g/i/stable", 3, "no rollout")
	c.says(t, begin+",50%", 2, "cumulative")
	c.says(t, "host pin kiosk g/i 1.0.0", 0, "pinned g/i 1.0.0")
	c.says(t, begin+" --dry-run", 0, "planned", "shop", "1 pinned")

	broken := writeIn(t, dir, "2.0.0", "")
	c.says(t, begin+" --wait", 6, "halted in wave 1", "canary: check of version 2.0.0: verdict")
	c.says(t, "wait g/i/stable --hosts --max-failed 5", 6, "halted")
	c.says(t, "rollout list", 0, "halted", "1 of 2")
	c.says(t, "activity g/i --category Alert --status Failed --wide", 0, "2.0.0 halted (failures); failed hosts: 1, first: canary")
	c.says(t, "ls", 0, "rollout", "its rollout failed on stable")
	c.says(t, "version list g/i", 0, "(rollout failed)")
	c.says(t, "rollout promote g/i/stable --all", 5, "it is halted")
	c.says(t, "rollout status g/i/stable", 0, "canary: check of version 2.0.0: verdict")
	got := c.ok(t, "host", "show", "canary")
	if strings.Count(got, ": verdict") != 1 || strings.Index(got, ": verdict") > strings.Index(got, " 300\n") {
		t.Errorf("the verdict must stand once, before the other output:\n%s", got)
	}
	got = c.ok(t, "version", "show", "g/i/2.0.0")
	if strings.Contains(got, "passed on 0") {
		t.Errorf("version show counts checks that did not pass:\n%s", got)
	}
	c.says(t, "host list", 0, "wave 1", "pinned", "awaits the rollout of 2.0.0", "2 ready (1 on the old version",
		"check of version 2.0.0: verdict")
	c.says(t, "activity", 0, "halt")
	c.says(t, "version show g/i/2.0.0", 0, "failed on stable")
	c.says(t, "channel rollback g/i/stable --from 1.0.0", 5, "2.0.0 was released after")
	c.says(t, "version delete g/i/2.0.0 --dry-run", 5, "rolling out")
	c.says(t, "rollout resume g/i/stable", 5, "still fail")
	c.says(t, "channel rollback g/i/stable", 0, "only aborted the rollout of 2.0.0")
	c.says(t, "channel rollback g/i/stable --from 2.0.0", 0, "nothing was changed")
	c.says(t, "wait g/i/stable --hosts", 0)
	c.says(t, "wait g/i/stable --hosts --version 2.0.0", 6, "not 2.0.0")
	awaitFiles(t, filepath.Join(dir, "shop", "images"), old)

	c.says(t, begin, 5, "already at 1.0.0") // latest now skips 2.0.0
	c.says(t, "rollout start g/i/stable 2.0.0 --waves ring=canary,100% --soak 1h --wait", 6, "halted")
	if err := os.Remove(broken); err != nil {
		t.Fatal(err)
	}
	c.says(t, "host retry canary", 0, "retried")
	c.says(t, "rollout resume g/i/stable", 0)
	c.awaitReadyHosts(t, 3)
	c.says(t, "rollout promote g/i/stable --all", 0, "running")
	c.says(t, "activity", 0, "channels/promote")
	c.says(t, "wait g/i/stable --hosts --version 2.0.0 --timeout 2m", 0, "1 pinned")
	c.says(t, "rollout status g/i/stable --wait", 0, "completed", "1 of the channel's hosts")
	c.says(t, "activity g/i --category Alert --status Succeeded --wide", 0, "g/i/stable: rollout of 2.0.0 completed")
	c.says(t, "version show g/i/2.0.0", 0, "passed on 2 of its hosts")
	same(t, filepath.Join(dir, "shop", "images", "i-stable.raw"), filepath.Join(dir, "second"))
	awaitFiles(t, filepath.Join(dir, "kiosk", "images"), old)
	c.says(t, "version delete g/i/1.0.0 --dry-run", 5, "pinned")
	c.says(t, "host unpin kiosk g/i", 0, "unpinned")

	c.says(t, "rollout start g/i/stable 1.0.0 --waves ring=none,100% --wait --timeout 10ms", 6, "the rollout continues")
	c.says(t, "rollout pause g/i/stable", 0, "paused")
	c.says(t, "version revoke g/i/1.0.0 --reason old", 0, "aborted the rollout on stable")
}

func TestCommandsAfterAnAbort(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a,b"), t.TempDir()
	for _, version := range []string{"1.0.0", "2.0.0"} {
		c.ok(t, "publish", image(t, filepath.Join(dir, "disk"), 2, 1), "g/i/"+version, "--regions", "a,b")
	}
	c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	c.ok(t, "channel", "set", "g/i/stable", "2.0.0", "--regions", "a")
	start(t, filepath.Join(dir, "shop", "log"), "agent", "--config", c.hostFile(t, dir, "shop"))
	c.awaitReadyHosts(t, 1)
	c.says(t, "rollout start g/i/stable 2.0.0 --waves ring=none,100% --deadline 1s --on-failure abort --wait", 6, "deadline of 1s")
	c.says(t, "wait g/i/stable --hosts --version 2.0.0", 6, "was aborted")
	c.says(t, "wait g/i/stable --hosts", 6, "2.0.0 was aborted", "--version")
	c.says(t, "version show g/i/latest", 0, "g/i/1.0.0")
	c.says(t, "channel rollback g/i/stable", 5, "already aborted", "--from")
	c.says(t, "channel rollback g/i/stable --yes", 5, "already aborted")
	c.says(t, "channel rollback g/i/stable --from 2.0.0", 0)
	c.says(t, "wait g/i/stable --hosts", 0)
	c.says(t, "channel set g/i/stable 2.0.0 --regions a", 0, "failed its rollout")
	c.says(t, "wait g/i/stable --hosts --version 2.0.0", 0)
	c.says(t, "channel rollback g/i/stable --from 2.0.0 --regions b", 0, "nothing was changed")
	c.says(t, "channel rollback g/i/stable --from 2.0.0", 0)
	c.says(t, "wait g/i/stable --hosts --version 1.0.0", 0)
}
