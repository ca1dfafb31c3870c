package e2e

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/api/v1"
)

func TestAgentJoin(t *testing.T) {
	t.Parallel()
	c, dir, host := startDev(t, "a,b"), t.TempDir(), user{environment(t.TempDir())}
	c.ok(t, "publish", image(t, filepath.Join(dir, "disk"), 1, 1), "g/i/1.0.0", "--regions", "a,b", "--wait", "all")
	c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	token := func(more ...string) {
		writeIn(t, dir, "token", "\ufeff"+c.ok(t, append([]string{"host", "join-token", "--scope", "g"}, more...)...)+"\r\n")
	}
	join := func(name string, more ...string) []string {
		return append([]string{"agent", "join", "--token-file", filepath.Join(dir, "token"), "--name", name, "--follow", "g/*/stable",
			"--config", filepath.Join(dir, name, "host.yaml"), "--driver", "directory", "--set", "path=images"}, more...)
	}
	config := filepath.Join(dir, "shop", "host.yaml")

	token()
	for flags, want := range map[string]string{"--set format=zip": "format", "--set token=x": "the keys are", "--set keep=0": "at least 1",
		"--set path=x": "only once", "--set env=x": "KEY.NAME", "--set timeout=0s": "omit it", "--follow h/j/beta": "scope",
		"--follow g/i": "GALLERY/IMAGE", "--driver zfs": "one of", "--name Shop": "lower-case", "--address x": "does not apply"} {
		host.fails(t, 2, []string{want}, join("shop", strings.Fields(flags)...)...)
	}
	host.with("LOGGIA_RETRY_TIMEOUT=soon").fails(t, 2, []string{"LOGGIA_RETRY_TIMEOUT"}, join("shop")...)
	host.fails(t, 1, []string{"not joined"}, join("shop", "--set", "state=../token/state")...)
	host.ok(t, join("shop", "--set", "keep=2", "--set", "env.SITE=no", "--set", `check=[sh, -c, 'test $SITE = no']`)...)
	if info, err := os.Stat(config); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, err)
	}
	host.ok(t, "agent", "--config", config, "--once")
	awaitFiles(t, filepath.Join(dir, "shop"), "host.yaml host.yaml.state images")
	c.ok(t, "wait", "g/i/stable", "--hosts")
	host.fails(t, 4, []string{"used up"}, join("second")...)
	c.awaitText(t, "1/1", "host", "join-token", "list")
	c.ok(t, "host", "join-token", "revoke", read[[]v1.HostJoinToken](t, c.user, "host", "join-token", "list")[0].ID)

	edited := loadText(t, config) + "bandwidth: 20Mbit/s\n"
	writeIn(t, dir, "shop/host.yaml", edited)
	host.ok(t, join("shop", "--set", "keep=2")...)
	host.fails(t, 5, []string{"disagrees"}, join("shop", "--set", "keep=3")...)
	host.fails(t, 5, []string{"disagrees"}, join("shop", "--set", "bandwidth=30Mbit/s")...)
	host.fails(t, 5, []string{"belongs to host shop"}, join("shop", "--name", "other")...)
	c.ok(t, "host", "delete", "shop")
	host.fails(t, 4, []string{"move the file"}, join("shop")...)
	if loadText(t, config) != edited {
		t.Error("a repeat changed the file")
	}

	// A load balancer with its own certificate, before a follower, loses the first response.
	node, _ := url.Parse(c.address("b"))
	proxy := httputil.NewSingleHostReverseProxy(node)
	proxy.Transport = c.web(t).Transport
	var lost atomic.Bool
	balancer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !lost.Swap(true) {
			w = httptest.NewRecorder()
		}
		proxy.ServeHTTP(w, r)
	}))
	defer balancer.Close()
	ca := writeIn(t, dir, "balancer.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: balancer.Certificate().Raw})))
	public := host.with("SSL_CERT_FILE=" + ca)
	token("--agent-address", balancer.URL)
	public.fails(t, 8, []string{"--agent-ca"}, join("far")...)
	token("--agent-address", balancer.URL, "--agent-ca", ca)
	host.fails(t, 8, []string{"safe to repeat"}, join("far")...)
	writeIn(t, dir, "clone/host.yaml.pending", loadText(t, filepath.Join(dir, "far", "host.yaml.pending")))
	writeIn(t, dir, "unnamed/host.yaml.pending", loadText(t, filepath.Join(dir, "far", "host.yaml.pending"))[:32]) // as 0.5.0 wrote it
	host.ok(t, join("far")...)
	host.ok(t, join("far")...)
	token("--agent-address", balancer.URL, "--agent-ca", "system")
	public.ok(t, join("public")...)
	public.ok(t, join("public")...)
	host.fails(t, 8, []string{"--cacert is ignored", "Set ca in the agent's file", "connection.json"},
		"agent", "--once", "--config", filepath.Join(dir, "public", "host.yaml"), "--cacert", ca)
	token("--uses", "2", "--region", "a", "--agent-address", balancer.URL, "--agent-ca", ca)
	host.ok(t, join("unnamed")...)
	host.ok(t, join("clone")...)
	host.ok(t, "agent", "--once", "--config", filepath.Join(dir, "clone", "host.yaml"))
	c.says(t, "host show clone", 0, "State: ready", "Region: a")
	c.says(t, "host pin clone g/i 1.0.0", 0)
	c.says(t, "host delete clone", 0, "g/i=1.0.0")
}

func TestRegionOfAHost(t *testing.T) {
	t.Parallel()
	c, dir := startDev(t, "a,b"), t.TempDir()
	c.ok(t, "publish", image(t, filepath.Join(dir, "disk"), 1, 1), "g/i/1.0.0", "--regions", "a,b")
	c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	c.says(t, "host add h --scope g --region mars", 3, "region list")
	c.says(t, "host join-token --scope g --region=", 2, "--region is empty")
	c.hostFile(t, dir, "plain")
	c.says(t, "host show plain", 0, "Region: a")

	text := loadText(t, c.hostFile(t, dir, "h", "--region", "B"))
	alias := strings.Replace(c.address("a"), "127.0.0.1", "localhost", 1)
	for _, step := range []struct{ file, want string }{{text, "b"}, {text + "region: a\n", "a"}, {text, "b"},
		{strings.Replace(text, c.address("b"), alias, 1), "a"}, {text, "b"}, {strings.Replace(text, c.address("b"), c.address("a"), 1), "a"}} {
		c.ok(t, "agent", "--once", "--config", writeIn(t, dir, "h/host.yaml", step.file))
		c.says(t, "host show h", 0, "State: ready", "Region: "+step.want)
	}
}
