//go:build hosts

package hosts

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"reflect"
	"strings"
	"testing"

	"loggia/agent/driver"
	"loggia/agent/driver/glance"
	"loggia/testing/harness/disks"
)

// glanceDriver is the driver without the agent, for the cases that the scenario does not reach.
type glanceDriver struct {
	*testing.T
	driver.Driver
	host    *glanceHost
	release driver.Release
}

func (h *glanceHost) driver(t *testing.T, c glance.Config, env ...string) *glanceDriver {
	name := t.Name()[strings.Index(t.Name(), "/")+1:]
	c.Format = "raw"
	d, err := glance.New(c, driver.Env{Name: name, Channel: "stable", Runner: driver.Runner{Env: append(h.env[:len(h.env):len(h.env)], env...)}})
	must(t, err)
	t.Cleanup(func() { h.intercept.Store(nil) })
	g := &glanceDriver{t, d, h, driver.Release{Gallery: "g", Image: name, Version: "1.0.0", OSType: "Linux", Architecture: "x64"}}
	g.addDisk(-1)
	return g
}

func (g *glanceDriver) addDisk(lun int) {
	path := g.TempDir() + "/-a disk.raw"
	must(g.T, disks.Random(path, diskSize, uint64(lun+2)))
	g.release.Disks = append(g.release.Disks, driver.Disk{LUN: lun, Size: diskSize, Path: path})
}

func (g *glanceDriver) tryInstall(ctx context.Context) (driver.Object, error) {
	o, err := g.Plan(ctx, g.release)
	must(g.T, err)
	o.Image = "g/" + g.release.Image
	for range g.release.Disks {
		o.Roots = append(o.Roots, strings.Repeat("a", 64))
	}
	return o, g.Install(ctx, o, g.release)
}

func (g *glanceDriver) install() driver.Object {
	o, err := g.tryInstall(g.Context())
	must(g.T, err)
	return o
}

func (g *glanceDriver) images() map[string]glanceImage {
	return g.host.images(g.T, "loggia_image=g/"+g.release.Image)
}

func (g *glanceDriver) intercept(f interceptor) { g.host.intercept.Store(&f) }

// refuse responds with a status to the requests whose method and URL contain the text.
func (g *glanceDriver) refuse(text string, status int) {
	g.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		matches := strings.Contains(r.Method+" "+r.URL.String(), text)
		if matches {
			http.Error(w, "refused", status)
		}
		return matches
	})
}

func (g *glanceDriver) wantError(err error, text string) {
	g.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		g.Fatalf("got the error %v, want %q", err, text)
	}
}

func (g *glanceDriver) wantState(o driver.Object, want driver.State) {
	g.Helper()
	if got, err := g.Inspect(g.Context(), o); got != want || err != nil {
		g.Fatalf("the state is %d (%v), want %d", got, err, want)
	}
}

func (g *glanceDriver) wantRemoved(o driver.Object) {
	g.Helper()
	if must(g.T, g.Remove(g.Context(), o)); len(g.images()) != 0 {
		g.Fatalf("Glance still holds %v", g.images())
	}
}

func TestGlanceDriver(t *testing.T) {
	h := startGlance(t)
	t.Setenv("PATH", h.dir)

	t.Run("plain-client", func(t *testing.T) {
		t.Setenv("PATH", h.bin)
		clouds := t.TempDir() + "/clouds.yaml"
		must(t, os.WriteFile(clouds, []byte("clouds: {-west: {auth_type: admin_token, auth: {token: golden, endpoint: "+h.url+"/v2}}}"), 0o600))
		plain := &glanceHost{url: h.url, env: []string{"HOME=" + h.dir, "no_proxy=127.0.0.1", "OS_CLIENT_CONFIG_FILE=" + clouds}}
		g := plain.driver(t, glance.Config{Cloud: "-west", Servers: "none", Visibility: "community",
			Properties: map[string]string{"os_distro": "--public"}})
		g.release.Architecture, g.release.UEFI = "Arm64", true
		o := g.install()
		wantProperties(t, g.images()[o.ID], glanceImage{"architecture": "aarch64", "hw_architecture": "aarch64", "hw_firmware_type": "uefi",
			"hw_machine_type": nil, "os_distro": "--public", "visibility": "community", "os_hidden": true})
		must(t, g.Switch(t.Context(), &o, []driver.Object{o}))
		must(t, g.Switch(t.Context(), nil, []driver.Object{o}))
		wantProperties(t, g.images()[o.ID], glanceImage{"os_hidden": true})
		g.wantRemoved(o)
	})

	t.Run("data-disks", func(t *testing.T) {
		g, ctx := h.driver(t, glance.Config{}), t.Context()
		g.release.OSType, g.release.UEFI, g.release.SecureBoot, g.release.TPM = "Windows", true, true, true
		g.addDisk(3)
		o := g.install()
		owned, data := []driver.Object{o}, o.Data["lun3"]
		must(t, g.Switch(ctx, &o, owned))
		wantProperties(t, g.images()[o.ID], glanceImage{"os_type": "windows", "os_secure_boot": "required", "hw_tpm_version": "2.0"})
		wantProperties(t, g.images()[data], glanceImage{"name": "data-disks-stable-lun3", "os_hidden": false, "os_type": nil})
		wantSameDisk := func(id string, disk int) {
			_, got := h.request(t, "GET", "/images/"+id+"/file", "", "")
			if want, _ := os.ReadFile(g.release.Disks[disk].Path); !bytes.Equal(got, want) {
				t.Errorf("image %s is not disk %d", id, disk)
			}
		}
		wantSameDisk(o.ID, 0)
		wantSameDisk(data, 1)

		must(t, errors.Join(g.Switch(ctx, nil, owned), g.Withdraw(ctx, o)))
		for _, i := range g.images() {
			wantProperties(t, i, glanceImage{"status": "deactivated", "os_hidden": true})
		}
		g.wantState(o, driver.Installed)
		h.request(t, "DELETE", "/images/"+data, "", "")
		g.wantState(o, driver.Partial)
		g.wantError(g.Switch(ctx, &o, owned), "missing or incomplete")
		g.wantRemoved(o)
		g.wantError(g.Install(ctx, o, g.release), "409") // the ID of a deleted image
	})

	t.Run("metadata", func(t *testing.T) {
		g := h.driver(t, glance.Config{MinRAM: 512, Tags: []string{"--amphora"},
			Properties: map[string]string{"image_original_user": "debian"}})
		o := g.install()
		i := g.images()[o.ID]
		wantProperties(t, i, glanceImage{"min_disk": 1.0, "min_ram": 512.0, "image_original_user": "debian"})
		if i.text("tags") != "[--amphora]" {
			t.Errorf("the tags are %v", i["tags"])
		}
		_, err := h.driver(t, glance.Config{Properties: map[string]string{"needs_config_drive": "optional"}}).tryInstall(t.Context())
		g.wantError(err, "lacks the property needs_config_drive")
	})

	t.Run("one-wrong-response", func(t *testing.T) {
		g := h.driver(t, glance.Config{})
		g.addDisk(0)
		o := g.install()
		g.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			switch {
			case strings.HasSuffix(r.URL.Path, o.Data["lun0"]):
				http.NotFound(w, r)
			case strings.HasSuffix(r.URL.Path, "/images"):
				w.Header().Set("Content-Type", "application/json")
				_, _ = io.WriteString(w, `{"images": []}`)
			case strings.HasSuffix(r.URL.Path, o.ID): // it is read last
				h.intercept.Store(nil)
				return false
			default:
				return false
			}
			return true
		})
		g.wantState(o, driver.Installed)
	})

	t.Run("lost-state", func(t *testing.T) {
		g, ctx := (&glanceHost{url: h.url, env: h.keystone}).driver(t, glance.Config{}), t.Context()
		wantFound := func(known []driver.Object, want ...driver.Found) error {
			t.Helper()
			found, err := g.Driver.(driver.Finder).Find(ctx, known)
			if !reflect.DeepEqual(found, want) {
				t.Fatalf("found %+v (%v), want %+v", found, err, want)
			}
			return err
		}
		other := h.driver(t, glance.Config{Visibility: "community"}, "OS_TOKEN=another-project")
		foreign := other.install()
		must(t, other.Switch(ctx, &foreign, []driver.Object{foreign}))
		g.addDisk(3)
		one, two := g.install(), g.install()
		owned := []driver.Object{one, two}
		must(t, g.Switch(ctx, &two, owned))
		must(t, wantFound(nil, driver.Found{Object: two, Current: true}, driver.Found{Object: one}))

		h.request(t, "PATCH", "/images/"+one.ID, "application/openstack-images-v2.1-json-patch",
			`[{"op": "remove", "path": "/loggia_disk0"}, {"op": "remove", "path": "/loggia_disk1"}]`)
		one.Roots = nil // as release 0.4.0 made it
		check := h.addSnapshot(t, "lost-state-stable", "lost-state", "1.0.0")
		g.wantError(wantFound(owned[1:], driver.Found{Object: one}), "has the name lost-state-stable")
		g.wantError(g.Switch(ctx, &one, owned), "has the name lost-state-stable")
		wantProperties(t, g.images()[two.ID], glanceImage{"os_hidden": false})
		must(t, g.Switch(ctx, nil, owned))
		check(t)
	})

	t.Run("killed-upload", func(t *testing.T) {
		t.Setenv("PATH", h.bin)
		g := h.driver(t, glance.Config{})
		ctx, kill := context.WithCancel(t.Context())
		g.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method == "PUT" {
				kill()
				_, _ = io.Copy(io.Discard, r.Body)
				<-r.Context().Done()
			}
			return r.Method == "PUT"
		})
		o, err := g.tryInstall(ctx)
		g.wantError(err, "canceled")
		g.refuse("/compute", http.StatusForbidden) // no server can use it, so Nova is not needed
		g.wantState(o, driver.Partial)
		g.wantRemoved(o)
	})

	t.Run("corrupt-upload", func(t *testing.T) {
		g := h.driver(t, glance.Config{})
		g.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if r.Method == "PUT" {
				_, _ = io.Copy(io.Discard, r.Body)
				r.Body = io.NopCloser(bytes.NewReader(make([]byte, diskSize)))
			}
			return false
		})
		o, err := g.tryInstall(t.Context())
		g.wantError(err, "sha512 digest")
		g.wantState(o, driver.Partial)
		g.wantRemoved(o)
	})

	t.Run("refusals", func(t *testing.T) {
		g, ctx := h.driver(t, glance.Config{}), t.Context()
		old, o := g.install(), g.install()
		owned := []driver.Object{old, o}
		must(t, g.Switch(ctx, &old, owned))
		g.refuse("/actions/", http.StatusForbidden)
		g.wantError(g.Withdraw(ctx, o), "--deactivate had no effect")
		h.request(t, "POST", "/images/"+o.ID+"/actions/deactivate", "", "")
		g.wantError(g.Switch(ctx, &o, owned), "--activate had no effect")
		wantProperties(t, g.images()[old.ID], glanceImage{"os_hidden": false})

		for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusBadGateway} {
			g.refuse("/images", status)
			if state, err := g.Inspect(ctx, o); err == nil {
				t.Errorf("with the status %d, the state is %d", status, state)
			}
		}
	})

	t.Run("in-use", func(t *testing.T) {
		g := h.driver(t, glance.Config{})
		o := g.install()
		wantKept := func(reason string) {
			t.Helper()
			err := g.Remove(t.Context(), o)
			if g.wantError(err, reason); !errors.Is(err, driver.ErrInUse) || len(g.images()) != 1 {
				t.Fatalf("after %v, Glance holds %v", err, g.images())
			}
		}
		g.refuse("all_tenants", http.StatusForbidden)
		wantKept("may be in use")
		g.refuse("DELETE", http.StatusConflict) // as for an image with clones in Ceph
		wantKept("409")
		h.servers.Store(o.ID, true)
		wantKept("server web-1")
		protect := func(value string) {
			h.request(t, "PATCH", "/images/"+o.ID, "application/openstack-images-v2.1-json-patch",
				`[{"op": "replace", "path": "/protected", "value": `+value+`}]`)
		}
		protect("true")
		wantKept("protected")
		protect("false")
		g = h.driver(t, glance.Config{Servers: "project"})
		g.refuse("all_tenants=True", http.StatusForbidden)
		g.wantRemoved(o)
	})

	t.Run("named-like-an-id", func(t *testing.T) {
		g := h.driver(t, glance.Config{Servers: "none"})
		o, err := g.Plan(t.Context(), g.release)
		must(t, err)
		check := h.addSnapshot(t, o.ID, "other", "1.0.0")
		g.wantState(o, driver.Absent)
		must(t, errors.Join(g.Withdraw(t.Context(), o), g.Remove(t.Context(), o)))
		check(t)
	})

	t.Run("unversioned-endpoint", func(t *testing.T) {
		g := h.driver(t, glance.Config{}, "OS_ENDPOINT="+h.url)
		_, err := g.tryInstall(t.Context())
		g.wantError(err, "ends in /v2")
	})
}
