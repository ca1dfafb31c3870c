//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
)

// However a disk arrives, it is deduplicated against the most recent similar disk, without an explicit base.
func TestDeduplicatesWithoutExplicitBase(t *testing.T) {
	dir := t.TempDir()
	for n, from := 1, image(t, filepath.Join(dir, "0"), 32, 5); n < 8; n++ {
		from = changed(t, from, filepath.Join(dir, fmt.Sprint(n)), uint64(n))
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
