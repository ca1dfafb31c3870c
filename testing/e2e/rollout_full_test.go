//go:build full

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
)

// TestRolloutToThirtyAgents has 3 canaries. Agents of 0.4.0 run on one of them and on one other host.
func TestRolloutToThirtyAgents(t *testing.T) {
	t.Parallel()
	const hosts, canaries, absent = 30, 3, 3
	regions, dir := []string{"a", "b", "c"}, t.TempDir()
	released := buildRelease(t, "fd523019")
	s := startServers(t, regions, nil)
	u := s.with("LOGGIA_ADDRESS=" + s.address("a") + "," + s.address("b") + "," + s.address("c"))
	for major := range 3 {
		u.ok(t, "publish", image(t, filepath.Join(dir, fmt.Sprint("disk", major+1)), 2, uint64(major+1)), fmt.Sprintf("g/i/%d.0.0", major+1),
			"--regions", "a,b,c")
	}
	u.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	home := func(i int, file string) string { return filepath.Join(dir, fmt.Sprint("h", i), file) }
	agents := make([]*daemon, hosts)
	run := func(i int) {
		program := loggia
		if i == 0 || i == canaries {
			program = released
		}
		agents[i] = startProgram(t, program, home(i, "log"), "agent", "--config", home(i, "host.yaml"))
	}
	for i := range hosts {
		s.at(regions[i%3]).hostFile(t, dir, fmt.Sprint("h", i), "--label", fmt.Sprint("canary=", i < canaries))
		run(i)
	}
	u.awaitReadyHosts(t, hosts)
	downloads := func(i int, version string) int {
		return len(regexp.MustCompile(`msg=downloaded .*version=`+version).FindAllString(loadText(t, home(i, "log")), -1))
	}

	writeIn(t, dir, "2.0.0", "")
	u.says(t, "rollout start g/i/stable 2.0.0 --waves canary=true,50%,100% --max-failed 2 --wait --timeout 2m", 6, "halted in wave 1")
	u.says(t, "rollout abort g/i/stable", 0, "aborted")
	u.awaitReadyHosts(t, hosts)
	for _, agent := range agents[hosts-absent:] {
		agent.stop(t)
	}
	within(t, 5*time.Minute, "hosts to be offline", func() error {
		<-time.After(2 * time.Second) // it takes minutes
		if got := len(read[[]v1.Host](t, u, "host", "list", "--state", "offline")); got != absent {
			return fmt.Errorf("got %d", got)
		}
		return nil
	})
	for i := range hosts {
		same(t, home(i, "images/i-stable.raw"), filepath.Join(dir, "disk1"))
		if downloads(i, "1.0.0") != 1 || (downloads(i, "2.0.0") > 0) != (i < canaries) {
			t.Errorf("h%d has made other downloads than expected:\n%s", i, loadText(t, home(i, "log")))
		}
	}

	u.says(t, "rollout start g/i/stable 3.0.0 --waves canary=true,50%,100% --soak 15s", 0, "3 offline")
	for wave, members := range []int{canaries, hosts / 2, hosts - absent} {
		eventually(t, fmt.Sprint("wave ", wave+1), func() error {
			if r := read[v1.WaveRollout](t, u, "rollout", "status", "g/i/stable"); r.Wave != wave+1 || r.State != v1.RolloutRunning {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
		leader := s.leader(t, "a")
		s.daemons[leader].kill(t)
		u.awaitText(t, "soaking", "rollout", "status", "g/i/stable")
		got := 0
		for i := range hosts {
			got += downloads(i, "3.0.0")
		}
		if v := read[v1.Version](t, u, "version", "show", "g/i/stable"); got != members || v.Name != "1.0.0" {
			t.Errorf("wave %d: %d downloads, want %d; the channel has %s", wave+1, got, members, v.Name)
		}
		s.begin(leader)
		s.ready(t, leader)
	}
	u.says(t, "wait g/i/stable --hosts --version 3.0.0 --timeout 2m", 0, "not waited for: 3")
	for i := hosts - absent; i < hosts; i++ {
		run(i)
	}
	u.awaitReadyHosts(t, hosts)
	for i := range hosts {
		same(t, home(i, "images/i-stable.raw"), filepath.Join(dir, "disk3"))
	}
}

// buildRelease returns the binary of a released commit.
func buildRelease(t *testing.T, commit string) string {
	binary := filepath.Join(t.TempDir(), "loggia")
	source := strings.TrimSpace(bashIn(t, "../..", `LOGGIA_RELEASE=$1 scripts/release-source.sh`, commit))
	if out, err := exec.Command("go", "-C", source, "build", "-o", binary, "./cmd/loggia").CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", commit, err, out)
	}
	return binary
}
