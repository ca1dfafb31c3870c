//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/ciissuer"
	"loggia/testing/harness/fakeqemu"
)

func init() { haveTools = true }

// pipeline has the roles of docs/guide/17-releasing.md.
type pipeline struct {
	cluster    *cluster
	admin, job user
	dir        string            // holds the guide's two disks
	path       string            // the PATH, which decides what runs as QEMU
	hosts      map[string]string // directory by region
	chat       string            // the file that gets the chat's messages
}

func startPipeline(t *testing.T, dir, path string) pipeline {
	chat, configuration := startChat(t)
	c, ci := &startServersWith(t, []string{"west", "east"}, nil, configuration).cluster, ciissuer.Start(t, httptest.NewServer)
	return pipeline{cluster: c, chat: chat, dir: dir, path: path, hosts: map[string]string{},
		admin: c.with("CI_ISSUER="+ci.URL, "CI_SUBJECT="+ciissuer.Subject),
		job: user{environment(t.TempDir(), "PATH="+path, "LOGGIA_ADDRESS="+c.address("west"), "LOGGIA_CACERT="+c.vars["LOGGIA_CACERT"],
			"ACTIONS_ID_TOKEN_REQUEST_URL="+ci.RequestURL(), "ACTIONS_ID_TOKEN_REQUEST_TOKEN="+ciissuer.RequestToken)}}
}

// startChat starts a chat service that appends each message to a file. It also returns the page's configuration for it.
func startChat(t *testing.T) (messages, configuration string) {
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "messages"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var message struct{ Text string }
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		fmt.Fprintln(log, message.Text)
	}))
	t.Cleanup(service.Close)
	_, configuration, _ = strings.Cut(repositoryFile(t, releasingPage), "```yaml\n")
	configuration, _, _ = strings.Cut(configuration, "```")
	return log.Name(), strings.Replace(configuration, "/etc/loggia/chat.url", writeIn(t, dir, "chat.url", service.URL+"\n"), 1)
}

// chatHears waits for a message that matches a pattern.
func (p pipeline) chatHears(t *testing.T, pattern string) {
	t.Helper()
	eventually(t, "the chat to hear of "+pattern, func() error {
		if messages := loadText(t, p.chat); !regexp.MustCompile(pattern).MatchString(messages) {
			return fmt.Errorf("its messages: %s", messages)
		}
		return nil
	})
}

// run runs a block with the credentials of the role in its first line. A host in each region runs the block for hosts.
func (p pipeline) run(t *testing.T, block string) string {
	t.Helper()
	role, commands, _ := strings.Cut(block, "\n")
	if u, ok := map[string]user{"# Administrator": p.admin, "# CI job": p.job}[role]; ok {
		return runScript(t, u, p.dir, commands)
	} else if role != "# Host" {
		t.Fatalf("unknown role %q", role)
	}
	for _, region := range []string{"west", "east"} {
		home, host := t.TempDir(), user{environment(t.TempDir(), "PATH="+p.path)}
		p.hosts[region] = home
		writeIn(t, home, "pub.pem", loadText(t, filepath.Join(p.dir, "pub.pem")))
		writeIn(t, home, "host.yaml", loadText(t, filepath.Join(p.dir, region+"-1.yaml")))
		last := strings.LastIndex(commands, "loggia agent")
		runScript(t, host, home, commands[:last])
		runInBackground(t, host, home, commands[last:])
		within(t, 5*time.Minute, "the host in "+region+" to be ready", func() error {
			log := loadText(t, filepath.Join(home, "log"))
			if !strings.Contains(log, "switched") || !strings.Contains(p.admin.ok(t, "host", "list", "--state", "ready"), region+"-1") {
				return fmt.Errorf("its output: %s", log)
			}
			return nil
		})
	}
	return ""
}

func TestReleasingABrokenImage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	image(t, filepath.Join(dir, "debian-1.raw"), 4, 1)
	writeIn(t, dir, "debian-2.raw", string(append(make([]byte, 4<<20-1), 1)))
	rollOutBrokenImage(t, startPipeline(t, dir, fakeqemu.Install(t)+":"+os.Getenv("PATH")), "the firmware found nothing to boot")
}

// rollOutBrokenImage follows the guide with a second disk that does not boot. The job must not sign it. If it is signed
// all the same, its rollout must stop at the canary.
func rollOutBrokenImage(t *testing.T, p pipeline, failure string) {
	fails := func(block string, code int) string {
		return p.run(t, fmt.Sprintf("%s || code=$?; test \"$code\" = %d", strings.TrimSpace(block), code))
	}
	for _, block := range shellBlocks(repositoryFile(t, releasingPage)) {
		switch {
		case strings.Contains(block, "release.sh debian-2.raw"):
			t.Log(fails(block, 9))
			if r := p.admin.run(t, "channel", "set", "prod/debian/stable", "1.1.0"); r.code == 0 || !strings.Contains(r.err, "sign") {
				t.Fatalf("the channel did not refuse the unsigned version: %+v", r)
			}
			runScript(t, p.admin, p.dir, "loggia sign prod/debian/1.1.0 --key key.pem")
			p.admin.fails(t, 5, []string{"testing, which has not served 1.1.0"}, "channel", "set", "prod/debian/stable", "1.1.0")
			p.admin.ok(t, "channel", "set", "prod/debian/testing", "1.1.0")
		case strings.Contains(block, "--soak"):
			t.Log(fails(block, 6))
			p.cluster.says(t, "host show east-1", 0, failure)
			p.chatHears(t, `prod/debian/stable.*1\.1\.0 halted.*east-1`)
			for _, home := range p.hosts {
				same(t, filepath.Join(home, "images", "debian-stable.raw"), filepath.Join(p.dir, "debian-1.raw"))
			}
			if log := loadText(t, filepath.Join(p.hosts["west"], "log")); strings.Contains(log, "1.1.0") {
				t.Errorf("the version reached the second wave: %s", log)
			}
			return
		default:
			p.run(t, block)
		}
	}
	t.Error("the page starts no rollout")
}

// TestReleasing runs docs/guide/17-releasing.md from top to bottom, with an imitation of QEMU.
func TestReleasing(t *testing.T) {
	t.Parallel()
	p := startPipeline(t, t.TempDir(), fakeqemu.Install(t)+":"+os.Getenv("PATH"))
	c, dir, job, hosts := p.cluster, p.dir, p.job, p.hosts
	first := image(t, filepath.Join(dir, "debian-1.raw"), 4, 1)
	disks := map[string]string{"1.0.0": first, "1.1.0": changed(t, first, filepath.Join(dir, "debian-2.raw"), 2)}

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
			job.fails(t, 4, nil, "whoami")                             // the script has left no login for other jobs
			runScript(t, job, dir, `loggia login --client-id "$(cat ci.id)" --federated-token-file job.jwt`)
			job.fails(t, 4, nil, "version", "delete", "prod/debian/1.0.0")
			job.fails(t, 4, nil, "channel", "set", "prod/debian/stable", "1.0.0")
			job.fails(t, 4, nil, "channel", "set", "prod/debian/testing", "--require-channel", "stable")
			c.says(t, "channel history prod/debian/testing", 0, "1.0.0")
		}},
		{"loggia agent", func(string) {
			hostHas("west", "1.0.0")
			hostHas("east", "1.0.0")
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
			p.chatHears(t, `prod/debian/stable.*1\.1\.0 completed`)
		}},
		{"version revoke", func(string) {
			hostHas("west", "1.0.0", "1.1.0", "1.0.0")
			hostHas("east", "1.0.0", "1.1.0", "1.0.0")
			c.fails(t, 5, []string{"does not boot"}, "pull", "prod/debian/1.1.0", "-o", filepath.Join(dir, "revoked"))
		}},
	}
	for _, block := range shellBlocks(repositoryFile(t, releasingPage)) {
		output := p.run(t, block)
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
