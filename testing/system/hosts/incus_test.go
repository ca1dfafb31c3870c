//go:build hosts

package hosts

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/internal/feedformat"
	"loggia/testing/harness/incuslab"
)

// incusHost is a real Incus daemon. The agent uses a project that is not the client's default.
type incusHost struct {
	*incuslab.Daemon
	bin string
}

type incusImage struct {
	Fingerprint, Type, Architecture string
	Aliases                         []struct{ Name string }
	Properties                      map[string]string
}

func (i incusImage) hasAlias(name string) bool {
	return slices.Contains(i.Aliases, struct{ Name string }{name})
}

func startIncus(t *testing.T, env ...string) *incusHost {
	bin := os.Getenv("LOGGIA_FEED_CLIENTS")
	if bin == "" {
		t.Fatal("LOGGIA_FEED_CLIENTS is not set: use make test-hosts")
	}
	h := &incusHost{incuslab.Start(t, bin, env...), bin}
	h.Run(t, "project", "create", "golden")
	h.Run(t, "storage", "create", "local", "dir")
	return h
}

func (h *incusHost) incus(t *testing.T, args ...string) string {
	t.Helper()
	return h.Run(t, append([]string{"--project", "golden"}, args...)...)
}

func (h *incusHost) setup(*testing.T) hostSetup {
	return hostSetup{driver: "incus: {project: golden}", env: h.Env, programs: []string{filepath.Join(h.bin, "incus")},
		changing: `^incus (image (import|delete)|query --request)`}
}

func (h *incusHost) revokedState() string { return "" }

func (h *incusHost) images(t *testing.T) (list []incusImage) {
	t.Helper()
	must(t, json.Unmarshal([]byte(h.incus(t, "image", "list", "--format", "json")), &list))
	return list
}

// find returns the image that the agent has installed for a version.
func (h *incusHost) find(t *testing.T, image, version string) incusImage {
	t.Helper()
	for _, i := range h.images(t) {
		if i.Properties["loggia.source"] == "g/"+image+"/"+version {
			return i
		}
	}
	t.Fatalf("Incus does not hold %s %s", image, version)
	return incusImage{}
}

func (h *incusHost) list(t *testing.T, image string) listing {
	l := listing{versions: map[string]string{}}
	for _, i := range h.images(t) {
		version := i.Properties["version"]
		if i.hasAlias(image + "/stable") {
			l.current = cmp.Or(version, i.Fingerprint)
		}
		if strings.HasPrefix(i.Properties["loggia.source"], "g/"+image+"/") {
			l.versions[version] += usable // a duplicate shows
		}
	}
	return l
}

func (h *incusHost) wantDisk(t *testing.T, image, version, raw string) {
	i := h.find(t, image, version)
	if p := i.Properties; i.Type != "virtual-machine" || i.Architecture != "x86_64" || p["os"] != image || p["release"] != "" ||
		p["loggia.firmware"] != "uefi" {
		t.Errorf("the image is %+v", i)
	}
	wantSameDisk(t, filepath.Join(h.Dir, "images", i.Fingerprint+".rootfs"), "qcow2", raw)
}

func (h *incusHost) addForeign(t *testing.T, image string) func(*testing.T) {
	archive, disk := filepath.Join(t.TempDir(), "metadata.tar.xz"), filepath.Join(t.TempDir(), "disk.qcow2")
	must(t, os.WriteFile(archive, feedformat.IncusMetadata(feedformat.Identity{Image: image, Version: "1.0.0", Created: 1}), 0o600))
	run(t, nil, "qemu-img", "create", "-f", "qcow2", disk, "1M")
	h.incus(t, "image", "import", archive, disk, "--alias", image+"/1.0.0")
	want := h.incus(t, "image", "show", image+"/1.0.0", "--vm")
	return func(t *testing.T) {
		if got := h.incus(t, "image", "show", image+"/1.0.0", "--vm"); got != want {
			t.Errorf("a foreign image changed from\n%s\nto\n%s", want, got)
		}
	}
}

// use creates an empty container that names the image as its base, because Incus creates no VM without KVM and vsock.
// The container is in another project than the image.
func (h *incusHost) use(t *testing.T, image, version string) *vm {
	name := image + "-" + version[:1]
	h.Run(t, "init", "--empty", name, "--storage", "local", "--config", "volatile.base_image="+h.find(t, image, version).Fingerprint)
	return &vm{
		check:  func(t *testing.T) { h.Run(t, "config", "show", name) },
		delete: func(t *testing.T) { h.Run(t, "delete", name) },
	}
}

func TestIncus(t *testing.T) {
	t.Parallel()
	runScenario(t, startIncus(t))
}

func TestIncusBesideAFeed(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	h := startIncus(t, "SSL_CERT_FILE="+c.CACert())
	c.loggia(t, "image", "create", "g/debian")
	c.release(t, "debian", "1.0.0")
	c.loggia(t, "feed", "create", "golden", "--gallery", "g")
	var feed struct{ SimplestreamsURL string }
	must(t, json.Unmarshal([]byte(c.loggia(t, "feed", "show", "golden", "-o", "json")), &feed))
	h.Run(t, "remote", "add", "feed", feed.SimplestreamsURL, "--protocol", "simplestreams")
	eventually(t, func() error { // Incus would cache an index without the image
		response, err := c.HTTP(region).Get(feed.SimplestreamsURL + "/streams/v1/images.json")
		must(t, err)
		defer response.Body.Close()
		if index, err := io.ReadAll(response.Body); !strings.Contains(string(index), "debian/stable") {
			return fmt.Errorf("the feed lists %s (%v)", index, err)
		}
		return nil
	})
	h.Run(t, "image", "copy", "feed:debian/stable", "local:", "--vm", "--target-project", "golden", "--alias", "debian/stable")
	copied := h.images(t)[0]

	a := c.addAgent(t, "debian", h.setup(t))
	if log, _, err := a.once(t, 0); err == nil || !strings.Contains(log, "which this agent did not install") {
		t.Fatalf("with a foreign alias, the agent ended with %v:\n%s", err, log)
	}
	h.incus(t, "image", "alias", "rename", "debian/stable", "copied")
	a.converge(t)
	if own := h.find(t, "debian", "1.0.0"); own.Fingerprint == copied.Fingerprint || !own.hasAlias("debian/stable") {
		t.Fatalf("the agent's image is %+v, and the feed's is %+v", own, copied)
	}
	if a.converge(t); a.changes(t) != 0 {
		t.Errorf("an agent without work ran %d changing commands", a.changes(t))
	}

	h.incus(t, "image", "alias", "create", "pinned", h.find(t, "debian", "1.0.0").Fingerprint)
	for _, version := range []string{"2.0.0", "3.0.0"} {
		c.release(t, "debian", version)
		a.converge(t)
	}
	if got := h.list(t, "debian"); got.versions["1.0.0"] != usable {
		t.Errorf("the agent pruned a version that has a user's alias: %+v", got)
	}
	c.loggia(t, "version", "revoke", "g/debian/1.0.0", "--reason", "old")
	a.converge(t)
	if got := h.list(t, "debian"); !maps.Equal(got.versions, map[string]string{"2.0.0": usable, "3.0.0": usable}) {
		t.Errorf("after the revocation, Incus lists %+v", got)
	}
	h.incus(t, "image", "info", copied.Fingerprint)

	c.release(t, "debian", "4.0.0", "--data-disk", "0="+c.disk(t, "debian", "data"))
	if log, _, err := a.once(t, 0); err == nil || !strings.Contains(log, "holds only the OS disk") || h.list(t, "debian").current != "3.0.0" {
		t.Errorf("with a data disk, the agent ended with %v:\n%s", err, log)
	}
}
