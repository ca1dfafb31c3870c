package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/signer"
)

// awaitFiles waits until a directory has exactly these files, hidden ones included, apart from the driver's
// inventory. A link is NAME>TARGET.
func awaitFiles(t *testing.T, dir, want string) {
	t.Helper()
	eventually(t, "the files "+want, func() error {
		files, _ := os.ReadDir(dir)
		var names []string
		for _, f := range files {
			if isInventory, _ := filepath.Match(".i-*.json", f.Name()); isInventory {
				continue
			}
			target, _ := os.Readlink(filepath.Join(dir, f.Name()))
			names = append(names, strings.TrimSuffix(f.Name()+">"+target, ">"))
		}
		if got := strings.Join(names, " "); got != want {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})
}

// awaitFailure waits until a host's first image has failed and holds no version.
func (u user) awaitFailure(t *testing.T, host, text string) {
	t.Helper()
	eventually(t, "the report of a failure", func() error {
		h := read[v1.Host](t, u, "host", "show", host)
		if h.State != v1.HostFailed || len(h.Images[0].Versions) > 0 || !strings.Contains(h.Images[0].Error, text) {
			return fmt.Errorf("the host is %+v", h)
		}
		return nil
	})
}

// execPlatform is the example of the manual.
const execPlatform = `#!/bin/sh -e
file=store/$LOGGIA_ID
case $1 in
inspect)
	if [ -e "$file" ]; then echo installed; elif [ -e "$file.part" ]; then echo partial; else echo absent; fi ;;
install) cp "$LOGGIA_FILE" "$file.part"; mv "$file.part" "$file" ;;
switch) echo "$LOGGIA_ID" >"$LOGGIA_NAME-$LOGGIA_CHANNEL" ;;
withdraw | remove) rm -f "$file" "$file.part" ;;
esac
`

func TestAgent(t *testing.T) {
	t.Parallel()
	c, dir, key := startDev(t, "a"), t.TempDir(), signer.New(t)
	first := image(t, filepath.Join(dir, "first"), 4, 1)
	second := duplicate(t, first, filepath.Join(dir, "second"))
	edit(t, second, mib, []byte("changed"))
	c.ok(t, "publish", first, "g/i/1.0.0")
	c.ok(t, "publish", second, "g/i/2.0.0")
	c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
	private := writeIn(t, dir, "release.key", key.PrivatePEM)
	writeIn(t, dir, "release.pub", string(key.Public.PEM()))
	writeIn(t, dir, "store/other", "")
	if err := os.Chmod(writeIn(t, dir, "platform", execPlatform), 0o700); err != nil {
		t.Fatal(err)
	}
	config := writeIn(t, dir, "host.yaml", c.ok(t, "host", "add", "shop", "--scope", "g")+`
state: state
bandwidth: 200Mbit/s
images:
  - follow: g/i/stable
    verify_key: release.pub
    keep: 2
    check: [sh, -c, 'test -s "$LOGGIA_FILE" && echo "$LOGGIA_VERSION $SITE" >>checked']
    env: {SITE: berlin}
    directory: {path: images, format: qcow2}
  - follow: g/i/stable
    keep: 1
    exec: {command: [./platform]}
`)
	images, store := filepath.Join(dir, "images"), filepath.Join(dir, "store")
	c.fails(t, 9, []string{"not signed"}, "agent", "--config", config, "--once")
	awaitFiles(t, images, "")
	awaitFiles(t, store, "i-1.0.0 other")
	c.awaitFailure(t, "shop", "not signed")
	c.ok(t, "sign", "g/i/1.0.0", "--key", private)
	c.ok(t, "sign", "g/i/2.0.0", "--key", private)
	c.ok(t, "agent", "--config", config, "--once")
	awaitFiles(t, images, "i-1.0.0.qcow2 i-stable.qcow2>i-1.0.0.qcow2")

	agent := start(t, filepath.Join(dir, "log"), "agent", "--config", config)
	agent.awaitOutput(t, "connected")
	c.fails(t, 2, []string{"another loggia agent"}, "agent", "--config", config, "--once")
	c.ok(t, "channel", "set", "g/i/stable", "2.0.0")
	awaitFiles(t, images, "i-1.0.0.qcow2 i-2.0.0.qcow2 i-stable.qcow2>i-2.0.0.qcow2")
	awaitFiles(t, store, "i-2.0.0 other")
	c.ok(t, "wait", "g/i/stable", "--hosts", "--through-failures", "--timeout", "1m")
	c.ok(t, "verify", filepath.Join(images, "i-stable.qcow2"), "g/i/2.0.0")
	if log := loadText(t, agent.log); len(regexp.MustCompile(`downloaded .*wire="\S+ (Ki)?B"`).FindAllString(log, -1)) != 2 {
		t.Errorf("want two small downloads:\n%s", log)
	}
	agent.kill(t)

	// While the agent is away, its current version is revoked and deleted. A kept version needs its signature too.
	c.ok(t, "version", "revoke", "g/i/2.0.0", "--reason", "$(reboot)")
	c.ok(t, "version", "delete", "g/i/2.0.0")
	c.ok(t, "signature", "delete", "g/i/1.0.0", read[[]v1.Signature](t, c.user, "signature", "list", "g/i/1.0.0")[0].ID)
	c.fails(t, 9, []string{"not signed"}, "agent", "--config", config, "--once")
	awaitFiles(t, images, "i-1.0.0.qcow2")
	awaitFiles(t, store, "i-1.0.0 other")
	c.ok(t, "sign", "g/i/1.0.0", "--key", private)

	// Only the proxy leads to the node. Go bypasses a proxy for localhost, but not in upper case.
	node := strings.TrimPrefix(c.value("LOGGIA_ADDRESS"), "https://")
	proxy, tunnels := startConnectProxy(t, node)
	proxied := writeIn(t, dir, "proxied.yaml", strings.ReplaceAll(loadText(t, config), node, "LOCALHOST:1"))
	c.with("HTTPS_PROXY="+proxy, "NO_PROXY=", "no_proxy=").ok(t, "agent", "--config", proxied, "--once")
	awaitFiles(t, images, "i-1.0.0.qcow2 i-stable.qcow2>i-1.0.0.qcow2")
	if checked := loadText(t, filepath.Join(dir, "checked")); checked != "1.0.0 berlin\n2.0.0 berlin\n" || tunnels.Load() == 0 {
		t.Errorf("checked %q, with %d tunnels", checked, tunnels.Load())
	}

	c.ok(t, "host", "delete", "shop")
	c.fails(t, 4, []string{"loggia host add"}, "agent", "--config", config, "--once")
	awaitFiles(t, images, "i-1.0.0.qcow2 i-stable.qcow2>i-1.0.0.qcow2")
}

// startConnectProxy returns the URL of a proxy that connects every tunnel to one address.
func startConnectProxy(t *testing.T, address string) (url string, tunnels *atomic.Int64) {
	tunnels = new(atomic.Int64)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		far, err := net.Dial("tcp", address)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		defer far.Close()
		near, _, err := http.NewResponseController(w).Hijack()
		if err != nil || r.Method != http.MethodConnect {
			t.Errorf("%s through the proxy: %v", r.Method, err)
			return
		}
		defer near.Close()
		tunnels.Add(1)
		fmt.Fprint(near, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(near, far) }()
		_, _ = io.Copy(far, near)
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL, tunnels
}
