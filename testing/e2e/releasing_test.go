//go:build full

package e2e

import (
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/ciissuer"
)

func init() { haveTools = true }

// TestReleasing runs docs/guide/17-releasing.md from top to bottom. Each block runs with the credentials of the role in its
// first line, and a host in each region runs the block for hosts.
func TestReleasing(t *testing.T) {
	t.Parallel()
	c, dir, ci := startDev(t, "west,east"), t.TempDir(), ciissuer.Start(t, httptest.NewServer)
	first := image(t, filepath.Join(dir, "debian-1.raw"), 4, 1)
	disks := map[string]string{"1.0.0": first, "1.1.0": changed(t, first, filepath.Join(dir, "debian-2.raw"), 2)}
	anonymous := func(region string) user {
		return user{environment(t.TempDir(), "LOGGIA_ADDRESS="+c.address(region), "LOGGIA_CACERT="+c.vars["LOGGIA_CACERT"])}
	}
	job := anonymous("west").with("ACTIONS_ID_TOKEN_REQUEST_URL="+ci.RequestURL(), "ACTIONS_ID_TOKEN_REQUEST_TOKEN="+ciissuer.RequestToken)
	roles := map[string]user{"# Administrator": c.with("CI_ISSUER="+ci.URL, "CI_SUBJECT="+ciissuer.Subject,
		"WEST="+c.address("west"), "EAST="+c.address("east")), "# CI job": job}

	hosts := map[string]string{} // directory by region
	startHosts := func(block string) {
		for _, region := range []string{"west", "east"} {
			hosts[region] = t.TempDir()
			writeIn(t, hosts[region], "pub.pem", loadText(t, filepath.Join(dir, "pub.pem")))
			writeIn(t, hosts[region], "host.yaml", loadText(t, filepath.Join(dir, region+"-1.yaml")))
			last := strings.LastIndex(block, "loggia agent")
			host := user{environment(t.TempDir())}
			runScript(t, host, hosts[region], block[:last])
			runInBackground(t, host, hosts[region], block[last:])
		}
	}
	// hostHas waits until a region's host has gone through exactly these versions.
	hostHas := func(region string, history ...string) {
		t.Helper()
		eventually(t, fmt.Sprint("the host in ", region, " to follow ", history), func() error {
			log := loadText(t, filepath.Join(hosts[region], "log"))
			var got []string
			for _, match := range regexp.MustCompile(`switched.* version=(\S+)`).FindAllStringSubmatch(log, -1) {
				got = append(got, match[1])
			}
			if !slices.Equal(got, history) {
				return fmt.Errorf("its output: %s", log)
			}
			return nil
		})
		same(t, filepath.Join(hosts[region], "images", "debian-stable.raw"), disks[history[len(history)-1]])
	}

	// Each check runs after the first block that contains its text.
	checks := []struct {
		after string
		check func(output string)
	}{
		{"release.sh debian-1.raw", func(string) {
			if v := read[v1.Version](t, c.user, "version", "show", "prod/debian/1.0.0"); !v.Encrypted || len(v.TargetRegions) != 2 {
				t.Errorf("encrypted %t in %+v", v.Encrypted, v.TargetRegions)
			}
			runScript(t, job, dir, "sh release.sh debian-1.raw 1.0.0") // a job can run again
			job.fails(t, 4, nil, "version", "delete", "prod/debian/1.0.0")
			job.fails(t, 4, nil, "channel", "set", "prod/debian/stable", "1.0.0")
		}},
		{"loggia agent", func(string) {
			hostHas("west", "1.0.0")
			hostHas("east", "1.0.0")
			c.awaitText(t, "east-1", "host", "list", "--state", "ready")
			c.awaitText(t, "west-1", "host", "list", "--state", "ready")
		}},
		{"100% --dry-run", func(output string) {
			if !strings.Contains(output, "disk os") {
				t.Errorf("no difference in %s", output)
			}
			hostHas("east", "1.0.0")
		}},
		{"--soak", func(string) {
			for region, home := range hosts {
				same(t, filepath.Join(home, "images", "debian-stable.raw"), disks["1.1.0"]) // the wait has ended
				hostHas(region, "1.0.0", "1.1.0")
			}
			c.says(t, "channel history prod/debian/stable", 0, "1.1.0")
		}},
		{"version revoke", func(string) {
			hostHas("west", "1.0.0", "1.1.0", "1.0.0")
			hostHas("east", "1.0.0", "1.1.0", "1.0.0")
			c.fails(t, 5, []string{"does not boot"}, "pull", "prod/debian/1.1.0", "-o", filepath.Join(dir, "revoked"))
		}},
	}
	for _, block := range shellBlocks(repositoryFile(t, releasingPage)) {
		role, commands, _ := strings.Cut(block, "\n")
		var output string
		if u, ok := roles[role]; ok {
			output = runScript(t, u, dir, commands)
		} else if role == "# Host" {
			startHosts(commands)
		} else {
			t.Fatalf("unknown role %q", role)
		}
		if len(checks) > 0 && strings.Contains(block, checks[0].after) {
			checks[0].check(output)
			checks = checks[1:]
		}
	}
	if len(checks) > 0 {
		t.Errorf("the page has no block with %q", checks[0].after)
	}
}

// runInBackground runs one command line in dir until the test ends, with its output in the file "log".
func runInBackground(t *testing.T, u user, dir, line string) {
	t.Helper()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "exec "+line)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, scriptEnv(t, u), log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
}
