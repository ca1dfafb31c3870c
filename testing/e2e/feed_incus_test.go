//go:build clients

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"loggia/testing/harness/incuslab"
)

// incusDaemon is an Incus daemon that trusts the cluster of the feeds.
type incusDaemon struct {
	*feedClients
	daemon *incuslab.Daemon
	dir    string
}

func startIncus(t *testing.T, clients *feedClients) incusDaemon {
	daemon := incuslab.Start(t, clients.bin, "SSL_CERT_FILE="+clients.value("LOGGIA_CACERT"))
	return incusDaemon{clients, daemon, daemon.Dir}
}

func (d incusDaemon) incus(t *testing.T, args ...string) string {
	t.Helper()
	return d.daemon.Run(t, args...)
}

// properties returns those of the local image with an alias, and the path of its disk.
func (d incusDaemon) properties(t *testing.T, alias string) (map[string]string, string) {
	t.Helper()
	var images []struct {
		Fingerprint string
		Properties  map[string]string
	}
	list := d.incus(t, "image", "list", "local:", alias, "--format", "json")
	if err := json.Unmarshal([]byte(list), &images); err != nil || len(images) != 1 {
		t.Fatalf("incus lists %s (%v)", list, err)
	}
	return images[0].Properties, filepath.Join(d.dir, "images", images[0].Fingerprint+".rootfs")
}

// wantAfterRefresh updates the image "followed" as docs/platforms/incus.md describes, and compares its disk.
func (d incusDaemon) wantAfterRefresh(t *testing.T, version string) {
	t.Helper()
	d.awaitTag(t, "stable", version)
	cached, _ := filepath.Glob(filepath.Join(d.dir, "cache", "*")) // the pattern is valid
	for _, path := range cached {
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
	}
	d.incus(t, "image", "refresh", "followed")
	properties, disk := d.properties(t, "followed")
	if properties["version"] != version || properties["os"] != "debian" || properties["release"] != "" {
		t.Fatalf("the image has the properties %v, want version %s", properties, version)
	}
	d.must(t, d.dir, "qemu-img", "compare", "-f", "qcow2", "-F", "raw", disk, d.disks[version])
}

func TestFeedClientsIncusDaemon(t *testing.T) {
	d := startIncus(t, newFeedClients(t))
	d.ok(t, "image", "create", "g/WS2022", "--os-type", "Windows")
	d.ok(t, "publish", d.disks["2.0.0"], "g/WS2022/1.0.0")
	eventually(t, "the Windows image", func() error {
		if a := d.sendRequest(t, "GET", d.address("a")+"/v2/public/ws2022/manifests/latest", "", nil); a.status != 200 {
			return fmt.Errorf("%d %s", a.status, a.body)
		}
		return nil
	})
	d.incus(t, "remote", "add", "golden", d.private.SimplestreamsURL, "--protocol", "simplestreams")

	d.incus(t, "image", "copy", "golden:ws2022/latest", "local:", "--vm", "--alias", "server")
	if properties, _ := d.properties(t, "server"); properties["os"] != "windows ws2022" {
		t.Errorf("the Windows image has the properties %v", properties)
	}

	d.incus(t, "image", "copy", "golden:debian/stable", "local:", "--vm", "--alias", "followed", "--auto-update")
	d.wantAfterRefresh(t, "1.0.0")
	d.ok(t, "channel", "set", "g/debian/stable", "2.0.0")
	d.wantAfterRefresh(t, "2.0.0")
	d.ok(t, "channel", "rollback", "g/debian/stable")
	d.wantAfterRefresh(t, "1.0.0")
	d.ok(t, "channel", "set", "g/debian/stable", "2.0.0")
	d.wantAfterRefresh(t, "2.0.0")
	d.ok(t, "version", "revoke", "g/debian/2.0.0", "--reason", "bad kernel")
	d.wantAfterRefresh(t, "1.0.0")
}
