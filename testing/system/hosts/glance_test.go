//go:build hosts

package hosts

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func (h *glanceHost) setup(*testing.T) hostSetup {
	return hostSetup{driver: "glance: {}", env: h.env, programs: []string{h.dir + "/openstack"},
		changing: `^openstack image (create|set|delete)`}
}

func (h *glanceHost) revokedState() string { return blocked }

// installed returns an image's versions, without what addForeign and use have created.
func (h *glanceHost) installed(t *testing.T, image string) (list []glanceImage) {
	for _, i := range h.images(t, "loggia_image=g/"+image) {
		if i["image_type"] != "snapshot" {
			list = append(list, i)
		}
	}
	return list
}

func (h *glanceHost) list(t *testing.T, image string) listing {
	l := listing{versions: map[string]string{}}
	for _, i := range h.installed(t, image) {
		version := i.text("loggia_version")
		if i["name"] != image+"-stable" {
			version = i.text("name")
		} else if i["os_hidden"] == false {
			l.current += version // a duplicate shows
		}
		switch status, _ := h.request(t, "GET", "/images/"+i.text("id")+"/file", "", ""); status {
		case http.StatusOK:
			l.versions[version] += usable
		case http.StatusForbidden:
			l.versions[version] += blocked
		default:
			l.versions[version] += i.text("status")
		}
	}
	return l
}

func (h *glanceHost) find(t *testing.T, image, version string) glanceImage {
	for _, i := range h.installed(t, image) {
		if i["loggia_version"] == version {
			return i
		}
	}
	t.Fatalf("Glance does not hold %s %s", image, version)
	return nil
}

func (h *glanceHost) wantDisk(t *testing.T, image, version, raw string) {
	i := h.find(t, image, version)
	wantProperties(t, i, glanceImage{"os_type": "linux", "architecture": "x86_64", "hw_firmware_type": "uefi",
		"hw_machine_type": "q35", "os_secure_boot": nil, "hw_tpm_version": nil, "disk_format": "qcow2", "visibility": "private"})
	wantSameDisk(t, filepath.Join(h.dir, "images", i.text("id")), "qcow2", raw)
}

func wantProperties(t *testing.T, got, want glanceImage) {
	t.Helper()
	for key, value := range want {
		if got[key] != value {
			t.Errorf("image %v: %s is %v, want %v", got["name"], key, got[key], value)
		}
	}
}

// addSnapshot creates an image as Nova does for a snapshot: with the properties of the server's image.
func (h *glanceHost) addSnapshot(t *testing.T, name, image, version string) (check func(*testing.T)) {
	var created glanceImage
	_, body := h.request(t, "POST", "/images", "", fmt.Sprintf(`{"name": %q, "image_type": "snapshot", "disk_format": "raw",
		"container_format": "bare", "loggia_image": "g/%s", "loggia_version": %q}`, name, image, version))
	must(t, json.Unmarshal(body, &created))
	id := created.text("id")
	h.request(t, "PUT", "/images/"+id+"/file", "application/octet-stream", "a snapshot")
	want := h.images(t, "id="+id)[id]
	wantProperties(t, want, glanceImage{"status": "active"})
	return func(t *testing.T) {
		if got := h.images(t, "id="+id)[id]; !reflect.DeepEqual(got, want) {
			t.Errorf("a foreign image changed from %v to %v", want, got)
		}
	}
}

func (h *glanceHost) addForeign(t *testing.T, image string) func(*testing.T) {
	return h.addSnapshot(t, image+"-stable-backup", image, "1.0.0")
}

func (h *glanceHost) use(t *testing.T, image, version string) *vm {
	id := h.find(t, image, version).text("id")
	h.servers.Store(id, true)
	return &vm{
		check: func(t *testing.T) {
			_, err := os.Stat(filepath.Join(h.dir, "images", id))
			must(t, err)
		},
		delete: func(*testing.T) { h.servers.Delete(id) },
	}
}

func TestGlance(t *testing.T) {
	t.Parallel()
	runScenario(t, startGlance(t))
}
