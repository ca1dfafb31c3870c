//go:build full

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/console"
	"loggia/api/v1"
)

// witness asks all interfaces of the node in region a what is available of the images in the gallery g. Each image has
// only the version 1.0.0.
type witness struct {
	*servers
	web       webCaller
	downloads map[string]string // by image
	checksums map[string]string // by image: the SHA-256 of the qcow2 file, which names its blob in the registry
}

// newWitness needs a healthy cluster. It creates a feed, and a download URL for each image that region a has.
func newWitness(t *testing.T, s *servers, imagesInA ...string) *witness {
	w := &witness{
		servers:   s,
		web:       s.newWebCaller(t, "a", s.vars["LOGGIA_TOKEN"]),
		downloads: map[string]string{},
		checksums: map[string]string{},
	}
	s.ok(t, "feed", "create", "all", "--gallery", "g", "--anonymous")
	s.awaitText(t, `"pendingVersions": 0`, "feed", "show", "all", "-o", "json")
	for _, image := range imagesInA {
		w.downloads[image] = read[v1.DownloadURL](t, s.user, "url", "g/"+image+"/1.0.0").URL
		_, line := w.get(t, fmt.Sprintf("/feeds/files/all/%s/%[1]s-1.0.0.qcow2.sha256", image))
		w.checksums[image], _, _ = strings.Cut(line, " ")
	}
	return w
}

func (w *witness) get(t *testing.T, path string) (int, string) {
	return w.web.send(t, "GET", w.address("a")+path, "")
}

// awaitAgreement waits until every interface says that an image is readable in exactly the regions that map to true.
func (w *witness) awaitAgreement(t *testing.T, image string, want map[string]bool) {
	t.Helper()
	within(t, 3*time.Minute, fmt.Sprint("all to agree on ", image, " ", want), func() error {
		for name, got := range w.statuses(t, image) {
			if !maps.Equal(got, want) {
				return fmt.Errorf("%s says %v", name, got)
			}
		}
		if readable, targeted := want["a"]; targeted {
			return w.checkDownloads(t, image, readable)
		}
		return nil
	})
}

// statuses returns, for each interface, whether it calls each region's replica readable.
func (w *witness) statuses(t *testing.T, image string) map[string]map[string]bool {
	name := "g/" + image + "/1.0.0"
	all := map[string]map[string]bool{"status": {}, "ls": {}, "the console": {}, "ARM": {}}
	status := read[v1.VersionStatus](t, w.user, "status", name)
	for _, r := range status.Regions {
		all["status"][r.Region] = r.State == "Completed"
	}
	type release struct {
		State   string
		Regions []string
	}
	for _, row := range read[[]release](t, w.user, "ls", "g/"+image) {
		for _, region := range row.Regions {
			all["ls"][region] = row.State == "complete" || row.State == "partial"
		}
	}
	version := read[v1.Version](t, w.user, "version", "show", name)
	if version.Outage != nil {
		all["version show"] = map[string]bool{}
		for _, r := range version.TargetRegions {
			all["version show"][r.Name] = slices.Contains(version.Outage.ServedBy, r.Name)
		}
	}

	// A body that is not the expected JSON leaves its map empty, which agrees with nothing.
	var page console.VersionPage
	_, body := w.get(t, "/ui/data/versions?gallery=g&image="+image+"&subscription="+strings.Split(version.ID, "/")[2])
	if json.Unmarshal([]byte(body), &page) == nil && len(page.Rows) == 1 {
		for _, cell := range page.Rows[0].Cells {
			all["the console"][cell.Region] = cell.State == "Completed" && cell.Error == ""
		}
	}
	var arm struct {
		Properties struct {
			ReplicationStatus struct {
				Summary []struct{ Region, State string }
			}
		}
	}
	_, body = w.get(t, version.ID+"?api-version=2024-03-03&$expand=ReplicationStatus")
	if json.Unmarshal([]byte(body), &arm) == nil {
		for _, r := range arm.Properties.ReplicationStatus.Summary {
			all["ARM"][r.Region] = r.State == "Completed"
		}
	}
	return all
}

// checkDownloads requires that the feed lists an image of region a, and that each download works or gets 503.
func (w *witness) checkDownloads(t *testing.T, image string, readable bool) error {
	for _, listing := range []string{"/feeds/files/all/" + image + "/", "/v2/all/" + image + "/tags/list",
		"/feeds/simplestreams/all/streams/v1/images.json"} {
		if status, body := w.get(t, listing); status != http.StatusOK || !strings.Contains(body, "1.0.0") || !strings.Contains(body, image) {
			return fmt.Errorf("%s: %d %s", listing, status, body)
		}
	}
	want := map[bool]int{true: http.StatusOK, false: http.StatusServiceUnavailable}[readable]
	for _, path := range []string{
		fmt.Sprintf("/feeds/files/all/%s/%[1]s-latest.qcow2", image),
		"/v2/all/" + image + "/blobs/sha256:" + w.checksums[image],
		"/feeds/simplestreams/all/images/" + image + "/1.0.0/disk.qcow2",
		strings.TrimPrefix(w.downloads[image], w.address("a")),
	} {
		if status, body := w.get(t, path); status != want {
			return fmt.Errorf("%s: %d %.200q, want %d", path, status, body, want)
		}
	}
	return nil
}

func TestTheOnlyReplicaIsDamaged(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b"}, nil, "memory: {read_cache: 0}\n")
	disk := image(t, filepath.Join(s.dir, "disk"), 1, 1)
	s.ok(t, "publish", disk, "g/i/1.0.0")
	w := newWitness(t, s, "i")
	corrupt(t, s.store("a"), sample(t, disk, 0))

	// Region b never had the version, and is asked last.
	both := s.with("LOGGIA_ADDRESS=" + s.address("a") + "," + s.address("b"))
	both.fails(t, 9, nil, "pull", "g/i/1.0.0", "-o", filepath.Join(s.dir, "pulled"))
	w.awaitAgreement(t, "i", map[string]bool{"a": false})

	s.atTerminal(t, "publish "+disk+" g/i/1.0.0", "", 0, "waiting for the repair", "g/i/1.0.0 is repaired")
	w.awaitAgreement(t, "i", map[string]bool{"a": true})

	// Without any replica, latest names no version, but the feed must still not call the files missing.
	s.ok(t, "store", "remove", "a/main", "--lost", "--force", "--yes")
	if err := w.checkDownloads(t, "i", false); err != nil {
		t.Error(err)
	}
}

func TestDoctorNamesAStoreThatNeverOpened(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	token := s.ok(t, "members", "join-token", "--region", "b")
	file := writeIn(t, s.dir, "file", "")
	if err := os.MkdirAll(s.home("b"), 0o700); err != nil {
		t.Fatal(err)
	}
	s.configure(t, "b", fmt.Sprintf("join: ['%s'], token: %s", strings.TrimPrefix(s.address("a"), "https://"), token), file+"/store", "")
	s.begin("b")

	s.awaitText(t, "store-unopened", "status", "-o", "json")
	if r := s.says(t, "doctor", 1, "b/main", file); strings.Contains(r.out, "add one under stores") {
		t.Errorf("doctor advises adding the store:\n%s", r.out)
	}
	if a := s.sendRequest(t, "GET", s.address("b")+"/readyz", "", nil); a.status != http.StatusServiceUnavailable ||
		strings.Contains(a.body, s.dir) {
		t.Errorf("/readyz: %+v", a)
	}
}
