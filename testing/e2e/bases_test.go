//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/harness/disks"
)

// However a disk arrives, it is deduplicated against the most recent similar disk, without an explicit base.
func TestDeduplicatesWithoutExplicitBase(t *testing.T) {
	dir := t.TempDir()
	for n := uint64(0); n < 6; n += 2 { // each way has its own content, or it would find that of the others
		changed(t, image(t, filepath.Join(dir, fmt.Sprint(n)), 32, 50+n), filepath.Join(dir, fmt.Sprint(n+1)), n+1)
	}
	srv := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(srv.Close)
	s := startServersWith(t, []string{"a"}, nil, fmt.Sprintf("imports: {allow: ['%s'], networks: ['127.0.0.0/8']}\n", srv.URL))
	s.bootstrap(t)
	a := newARM(t, &s.cluster, "a")
	group := "/subscriptions/" + s.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute"
	file := 0
	for _, way := range []struct {
		name string
		send func(t *testing.T, a *arm, version, file int)
	}{
		{"published", func(t *testing.T, _ *arm, version, file int) {
			s.ok(t, "publish", filepath.Join(dir, fmt.Sprint(file)), fmt.Sprintf("g/published/%d.0.0", version))
		}},
		{"imported", func(t *testing.T, a *arm, version, file int) {
			if version == 1 {
				a.want(201, "", "PUT", group+"/galleries/g/images/imported", map[string]any{"location": "a", "properties": map[string]any{"osType": "Linux", "osState": "Generalized",
					"identifier": map[string]any{"publisher": "p", "offer": "o", "sku": "s"}}})
			}
			source := map[string]any{"uri": fmt.Sprintf("%s/%d", srv.URL, file)}
			a.succeeds(a.want(201, "", "PUT", fmt.Sprintf("%s/galleries/g/images/imported/versions/%d.0.0", group, version),
				map[string]any{"location": "a", "properties": map[string]any{"storageProfile": map[string]any{"osDiskImage": map[string]any{"source": source}}}}))
		}},
		{"by snapshots, of which the last one is deleted", func(t *testing.T, a *arm, version, file int) {
			snap := fmt.Sprintf("%s/snapshots/s%d", group, version)
			s.ok(t, "upload", filepath.Join(dir, fmt.Sprint(file)), "--name", fmt.Sprintf("s%d", version))
			a.succeeds(a.want(201, "", "PUT", fmt.Sprintf("%s/galleries/g/images/imported/versions/%d.0.0", group, 10+version),
				map[string]any{"location": "a", "properties": map[string]any{"storageProfile": map[string]any{"osDiskImage": map[string]any{"source": map[string]any{"id": snap}}}}}))
			a.succeeds(a.want(202, "", "DELETE", snap, nil))
		}},
	} {
		t.Run(way.name, func(t *testing.T) {
			var grew []int64
			for version := 1; version <= 2; version++ {
				_, before := objects(t, filepath.Join(s.home("a"), "store"))
				way.send(t, a.on(t), version, file)
				_, after := objects(t, filepath.Join(s.home("a"), "store"))
				grew = append(grew, after-before)
				file++
			}
			if grew[0] < 16*mib || grew[1] > 2*mib {
				t.Errorf("the store grew by %d bytes, and by %d for one changed MiB", grew[0], grew[1])
			}
		})
	}
}

func TestRebuildThatSharesNothingGetsAHint(t *testing.T) {
	s := startServersWith(t, []string{"a"}, nil, "")
	wantHints := func(want int, args ...string) {
		if r := s.run(t, args...); r.code != 0 || strings.Count(r.err, "#build-images-that-share-data") != want {
			t.Errorf("%v: exit %d, want %d hints:\n%s", args, r.code, want, r.err)
		}
	}
	for n := range 2 {
		file := filepath.Join(t.TempDir(), "disk.raw")
		if err := disks.Random(file, 33*mib, uint64(n+1)); err != nil {
			t.Fatal(err)
		}
		wantHints(n, "publish", file, fmt.Sprint("g/i/1.0.", n))
	}
	wantHints(1, "diff", "g/i/1.0.0", "g/i/1.0.1")
}
