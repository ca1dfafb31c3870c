//go:build clients

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// feedClients runs the programs of scripts/feed-clients.sh. Each fetch has a new home directory, without logins or caches.
type feedClients struct {
	*feedFixture
	bin, host string
	proxy     string // gets the requests for other hosts than loopback, and fails the test
}

// feedLogin names a feed and the password to read it with, if any.
type feedLogin struct{ feed, password, filesURL, simplestreamsURL string }

func (c *feedClients) command(ctx context.Context, dir, program string, args ...string) *exec.Cmd {
	if installed, err := exec.LookPath(filepath.Join(c.bin, program)); err == nil {
		program = installed
	}
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "XDG_RUNTIME_DIR=" + dir,
		"SSL_CERT_FILE=" + c.value("LOGGIA_CACERT"), "CURL_CA_BUNDLE=" + c.value("LOGGIA_CACERT"),
		"https_proxy=" + c.proxy, "http_proxy=" + c.proxy, "no_proxy=127.0.0.1",
		"INCUS_CONF=" + dir, "INCUS_GLOBAL_CONF=" + dir, "INCUS_DIR=" + dir}
	return cmd
}

func (c *feedClients) try(t *testing.T, dir, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	out, err := c.command(ctx, dir, program, args...).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (c *feedClients) must(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	out, err := c.try(t, dir, program, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
	return out
}

// flag returns a client's flag for the credentials, followed by more arguments.
func (l feedLogin) flag(name string, more ...string) []string {
	if l.password == "" {
		return more
	}
	return append([]string{name, "anyone:" + l.password}, more...)
}

func (c *feedClients) stable(l feedLogin) string { return c.host + "/" + l.feed + "/debian:stable" }

func onlyFile(t *testing.T, pattern string) string {
	t.Helper()
	matches, err := filepath.Glob(pattern)
	if err != nil || len(matches) != 1 {
		t.Fatalf("%s matches %v (%v), want one file", pattern, matches, err)
	}
	return matches[0]
}

// Each of the following methods fetches the channel stable into dir, and returns the path of the qcow2 file.

func (c *feedClients) skopeo(t *testing.T, dir string, l feedLogin) string {
	c.must(t, dir, "skopeo", append([]string{"--insecure-policy", "copy"}, l.flag("--src-creds", "docker://"+c.stable(l), "dir:image")...)...)
	layer := strings.TrimPrefix(c.must(t, dir, "skopeo", "inspect", "--format", "{{index .Layers 0}}", "dir:image"), "sha256:")
	return writeIn(t, dir, "disk.qcow2", string(diskInLayer(t, strings.NewReader(loadText(t, filepath.Join(dir, "image", layer))))))
}

func (c *feedClients) oras(t *testing.T, dir string, l feedLogin) string {
	args := []string{"pull", "--plain-http=false", c.stable(l)}
	if l.password != "" {
		args = append(args, "--username", "anyone", "--password", l.password)
	}
	c.must(t, dir, "oras", args...)
	return onlyFile(t, filepath.Join(dir, "*"))
}

func (c *feedClients) crane(t *testing.T, dir string, l feedLogin) string {
	if l.password != "" {
		c.must(t, dir, "crane", "auth", "login", c.host, "--username", "anyone", "--password", l.password)
		defer c.must(t, dir, "crane", "auth", "logout", c.host)
	}
	c.must(t, dir, "crane", "export", c.stable(l), "root.tar")
	return writeIn(t, dir, "disk.qcow2", string(diskInLayer(t, strings.NewReader(loadText(t, filepath.Join(dir, "root.tar"))))))
}

const containerdConfig = `version = 2
root = "%[1]s/root"
state = "%[1]s/state"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt", "io.containerd.monitor.v1.cgroups",
  "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.overlayfs"]
[grpc]
address = "%[1]s/socket"
`

func (c *feedClients) containerd(t *testing.T, dir string, l feedLogin) string {
	daemon := c.command(t.Context(), dir, "containerd", "--config", writeIn(t, dir, "config.toml", fmt.Sprintf(containerdConfig, dir)))
	daemon.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = daemon.Wait() }) // the end of the test's context kills it
	eventually(t, "containerd's socket", func() error {
		_, err := os.Stat(filepath.Join(dir, "socket"))
		return err
	})
	// Without a hosts file, containerd uses plain HTTP for loopback addresses.
	writeIn(t, dir, filepath.Join("hosts", c.host, "hosts.toml"), `server = "https://`+c.host+`"`+"\n[host]\n")
	ctr := func(args ...string) string {
		return c.must(t, dir, "ctr", append([]string{"--address", filepath.Join(dir, "socket")}, args...)...)
	}
	ctr(append([]string{"images", "pull", "--snapshotter", "native", "--hosts-dir", "hosts"}, l.flag("--user", c.stable(l))...)...)
	if strings.Contains(ctr("content", "list", "--quiet"), c.digestsOf(t, "a", "stable").qcow2) {
		t.Error("containerd also downloaded the disk artifact")
	}
	return onlyFile(t, filepath.Join(dir, "root", "*.native", "snapshots", "*", "disk", "*"))
}

// incus runs only the client. Its configuration replaces the default remotes.
func (c *feedClients) incus(t *testing.T, dir string, l feedLogin) string {
	writeIn(t, dir, "config.yml", fmt.Sprintf("default-remote: feed\nremotes:\n  feed: {addr: %q, protocol: simplestreams, public: true}\n",
		l.simplestreamsURL))
	if list := c.must(t, dir, "incus", "image", "list", "feed:", "--format", "csv"); strings.Count(list, "VIRTUAL-MACHINE") != 2 {
		t.Errorf("incus lists:\n%s", list)
	}
	c.must(t, dir, "incus", "image", "export", "feed:debian/stable", dir, "--vm")
	if metadata := c.must(t, dir, "tar", "-xOf", "metadata.tar.xz", "metadata.yaml"); !strings.Contains(metadata, "creation_date") {
		t.Errorf("metadata.yaml:\n%s", metadata)
	}
	return filepath.Join(dir, "disk.qcow2")
}

func (c *feedClients) curl(t *testing.T, dir string, l feedLogin) string {
	images := l.filesURL + "/debian/"
	c.must(t, dir, "curl", l.flag("--user", "-fsSO", images+"SHA256SUMS")...)
	url := c.must(t, dir, "curl", l.flag("--user", "-fsSL", "--compressed", "-o", "download", "-w", "%{url_effective}", images+"debian-stable.qcow2")...)
	file := filepath.Join(dir, filepath.Base(url))
	if err := os.Rename(filepath.Join(dir, "download"), file); err != nil {
		t.Fatal(err)
	}
	if out := c.must(t, dir, "sha256sum", "-c", "--ignore-missing", "SHA256SUMS"); out != filepath.Base(file)+": OK" {
		t.Errorf("sha256sum: %s", out)
	}
	return file
}

func newFeedClients(t *testing.T) *feedClients {
	bin := os.Getenv("LOGGIA_FEED_CLIENTS")
	if bin == "" {
		t.Fatal("LOGGIA_FEED_CLIENTS is not set: use make test-feed-clients")
	}
	f := newFeedFixture(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a client tried to reach %s", r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	return &feedClients{feedFixture: f, bin: bin, host: strings.TrimPrefix(f.address("a"), "https://"), proxy: proxy.URL}
}

func TestFeedClients(t *testing.T) {
	c := newFeedClients(t)
	f := c.feedFixture
	logins := []feedLogin{
		{"public", "", f.public.FilesURL, f.public.SimplestreamsURL},
		{"private", f.private.Secret, f.private.FilesURL, f.private.SimplestreamsURL},
	}
	clients := map[string]func(*testing.T, string, feedLogin) string{
		"skopeo": c.skopeo, "oras": c.oras, "crane": c.crane, "ctr": c.containerd, "incus": c.incus, "curl": c.curl}

	for _, version := range []string{"2.0.0", "1.0.0"} { // the second move is to an older version
		f.moveStable(t, version)
		for name, fetch := range clients {
			for _, l := range logins {
				t.Run(name+"/"+l.feed+"/"+version, func(t *testing.T) {
					dir := t.TempDir()
					c.must(t, dir, "qemu-img", "compare", "-f", "qcow2", "-F", "raw", fetch(t, dir, l), f.disks[version])
				})
			}
		}
	}
	t.Run("errors", c.checkErrors)
	for _, l := range logins {
		t.Run("conformance/"+l.feed, func(t *testing.T) { c.checkConformance(t, l) })
	}
}

func (c *feedClients) checkErrors(t *testing.T) {
	dir, registry := t.TempDir(), "docker://"+c.host
	c.must(t, dir, "skopeo", "login", "--username", "anyone", "--password", c.value("LOGGIA_TOKEN"), c.host)
	c.must(t, dir, "skopeo", "--insecure-policy", "copy", registry+"/private/debian", "dir:image")
	c.must(t, dir, "skopeo", "logout", c.host)
	for want, args := range map[string][]string{
		"invalid username/password": {"login", "--username", "anyone", "--password", "wrong", c.host},
		"authentication required":   {"inspect", registry + "/private/debian"},
		"name unknown":              {"inspect", registry + "/public/ubuntu"},
		"manifest unknown":          {"inspect", registry + "/public/debian:3.0.0"},
		"read-only":                 {"--insecure-policy", "copy", "dir:image", registry + "/public/debian:3.0.0"},
	} {
		if out, err := c.try(t, dir, "skopeo", args...); err == nil || !strings.Contains(out, want) {
			t.Errorf("skopeo %v: %v, want %q:\n%s", args, err, want, out)
		}
	}
}

// checkConformance runs the branches of the OCI distribution conformance suite that apply to a read-only registry.
//
// The pinned suite has two faults in that mode. It panics while reporting the branches that push, so each other branch is
// selected by name. It also discards the headers of manifests, so TestFeedProtocols checks Docker-Content-Digest.
func (c *feedClients) checkConformance(t *testing.T, l feedLogin) {
	d := c.digestsOf(t, "a", "stable")
	settings := []string{"OCI_REGISTRY=" + c.host, "OCI_REPO1=" + l.feed + "/debian", "OCI_REPO2=" + l.feed + "/debian",
		"OCI_API_PUSH=false", "OCI_API_BLOBS_DELETE=false", "OCI_API_MANIFESTS_DELETE=false", "OCI_API_TAGS_DELETE=false",
		"OCI_API_BLOBS_DIGEST_HEADER=true",
		"OCI_RO_DATA_TAGS=1.0.0 2.0.0 latest stable", "OCI_RO_DATA_REFERRERS=" + d.index,
		"OCI_RO_DATA_MANIFESTS=" + strings.Join([]string{d.index, d.containerDisk, d.artifact}, " "),
		"OCI_RO_DATA_BLOBS=" + strings.Join([]string{d.config, d.emptyConfig, d.layer, d.qcow2}, " ")}
	if l.password != "" {
		settings = append(settings, "OCI_USERNAME=anyone", "OCI_PASSWORD="+l.password)
	}
	passed := regexp.MustCompile(`\n +Skip\.+: +0\n +Pass\.+: +(\d+)\n +FAIL\.+: +0\n +Error\.+: +0\n`)
	for branch, want := range map[string]string{"ping": "1", "empty": "2", "read-only": "24", "missing-manifest": "2",
		"invalid-digest-format": "1"} {
		cmd := c.command(t.Context(), t.TempDir(), "conformance")
		cmd.Env = slices.Concat(cmd.Env, settings, []string{"OCI_FILTER_TEST=OCI Conformance Test/" + branch})
		out, err := cmd.CombinedOutput()
		// The suite also exits with 0 when it cannot start, so count the tests.
		if count := passed.FindSubmatch(out); err != nil || count == nil || string(count[1]) != want {
			t.Errorf("%s: %v, want %s passed tests:\n%s", branch, err, want, out)
		}
	}
}
