//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/diff"
)

func TestSafePublishing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	one := image(t, filepath.Join(dir, "one.raw"), 4, 1)
	two, data := changed(t, one, filepath.Join(dir, "two.raw"), 2), image(t, filepath.Join(dir, "data.raw"), 2, 3)
	web := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(web.Close)
	s := startDev(t, "a,b", "--imports-allow", web.URL)
	s.ok(t, "encryption-set", "create", "k")
	first := read[v1.Version](t, s.user, "publish", one, "g/i/1.0.0", "--regions", "a,b", "--encryption-set", "k", "--data-disk", "0="+data)
	imageID := strings.TrimSuffix(first.ID, "/versions/1.0.0")
	principal, ci := s.join(t, "ci")
	s.ok(t, "acl", "role", "assign", "Image Publisher", principal.ID, "--scope", imageID)
	send := func(t *testing.T, u user, want int, method, path, body string) {
		t.Helper()
		if status, text := s.raw(t, u, method, path, body); status != want {
			t.Errorf("%s %s: got %d %s, want %d", method, path, status, text, want)
		}
	}
	armPath := func(version string) string { return imageID + "/versions/" + version + "?api-version=2024-03-03" }
	armCopy := func(more string) string {
		return `{"location": "a", ` + more + `"properties": {"storageProfile": {"source": {"id": "` + imageID + `/versions/1.1.0"}}}}`
	}

	t.Run("a narrower version warns", func(t *testing.T) {
		for _, more := range [][]string{{"--dry-run"}, nil} {
			r := ci.run(t, append([]string{"publish", two, "g/i/1.1.0", "--no-defaults", "--regions", "a"}, more...)...)
			for _, want := range []string{"will not be in b", "no data disk at LUN 0"} {
				if r.code != 0 || !strings.Contains(r.err, want) {
					t.Errorf("%s: exit %d, and no warning %q in %s", r.name(), r.code, want, r.err)
				}
			}
		}
	})
	t.Run("diff", func(t *testing.T) {
		r := read[diff.Report](t, s.user, "diff", "g/i/1.0.0", "g/i/latest")
		if len(r.Settings) != 2 || len(r.Disks) != 2 || r.Disks[1].Change != "removed" {
			t.Fatalf("got %+v", r)
		}
		if b := r.Disks[0].Bytes; b == nil || b.Added == 0 || b.Shared == 0 || b.Shared+b.Added > r.Disks[0].ToSize {
			t.Errorf("bytes of the OS disk: %+v", b)
		}
	})
	t.Run("downloads", func(t *testing.T) {
		s.ok(t, "pull", "g/i/1.0.0", "-o", filepath.Join(t.TempDir(), "out"))
		s.at("b").ok(t, "pull", "g/i/1.0.0", "-o", filepath.Join(t.TempDir(), "out"))
		file := s.address("a") + "/v1/galleries/g/images/i/versions/1.0.0/disks/os/content/disk.raw"
		token := s.value("LOGGIA_TOKEN")
		s.sendRequest(t, http.MethodHead, file, token, nil)
		s.sendRequest(t, http.MethodGet, file+".sha256", token, nil)
		for _, part := range []string{"0-0", "0-999", "1000-"} {
			s.sendRequest(t, http.MethodGet, file, token, nil, "Range", "bytes="+part)
		}
		preview := read[v1.Retention](t, s.user, "retention", "set", "g/i", "--max-versions", "1", "--keep-used", "30d", "--dry-run")
		if d := preview.Versions[1]; d.Action != "keep" {
			t.Errorf("the preview has %+v", d)
		}
		eventually(t, "three downloads", func() error {
			all := read[[]v1.Version](t, s.user, "version", "list", "g/i")
			if all[0].DownloadCount != 3 || all[0].LastDownloaded.IsZero() || !all[1].LastDownloaded.IsZero() {
				return fmt.Errorf("counts %d and %d", all[0].DownloadCount, all[1].DownloadCount)
			}
			return nil
		})
	})
	t.Run("a publisher only adds", func(t *testing.T) {
		ci.ok(t, "publish", two, "g/i/1.1.0")
		send(t, ci, 201, "PUT", armPath("1.2.0"), armCopy(""))
		send(t, ci, 200, "PUT", armPath("1.2.0"), armCopy(""))
		send(t, ci, 403, "PUT", armPath("1.2.0"), armCopy(`"tags": {"a": "b"}, `))
		send(t, ci, 403, "PATCH", armPath("1.2.0"), `{"tags": {"a": "b"}}`)
		send(t, ci, 403, "PUT", "/v1/galleries/g/images/i/versions/1.2.0", `{"excludeFromLatest": true}`)
		s.ok(t, "gallery", "update", "g", "--soft-delete")
		s.ok(t, "version", "delete", "g/i/1.2.0")
		send(t, ci, 403, "PUT", armPath("1.2.0"), `{"location": "a", "properties": {"restore": true}}`)
		for _, args := range []string{"version update g/i/1.1.0 --exclude-from-latest", "version delete g/i/1.1.0", "pause g/i/1.1.0",
			"version restore g/i/1.2.0", "version purge g/i/1.2.0", "image update g/i --require-encryption=false",
			"retention set g/i --max-versions 1", "publish " + one + " g/other/1.0.0"} {
			ci.fails(t, 4, nil, strings.Fields(args)...)
		}
	})
	t.Run("required encryption", func(t *testing.T) {
		if r := s.run(t, "image", "update", "g/i", "--require-encryption"); r.code != 0 || !strings.Contains(r.err, "unencrypted: 1.1.0") {
			t.Errorf("exit %d: %s", r.code, r.err)
		}
		for _, args := range []string{"publish " + one + " g/i/2.0.0", "publish " + one + " g/i/2.0.0 --dry-run",
			"import " + web.URL + "/one.raw g/i/2.0.0", "version copy g/i/1.1.0 g/i/2.0.0", "version restore g/i/1.2.0"} {
			s.fails(t, 5, []string{"requires encryption"}, strings.Fields(args)...)
		}
		send(t, s.user, 409, "PUT", armPath("2.0.0"), armCopy(""))
		s.ok(t, "publish", two, "g/i/1.1.0")
	})
	t.Run("defaults", func(t *testing.T) {
		s.ok(t, "image", "update", "g/i", "--default-regions", "b,a=2", "--default-encryption-set", "k")
		send(t, s.user, 200, "PUT", imageID+"?api-version=2024-03-03", `{"location": "a", "properties": {"osType": "Linux",
			"osState": "Generalized", "hyperVGeneration": "V2", "identifier": {"publisher": "g", "offer": "i", "sku": "default"}}}`)
		ci.ok(t, "publish", one, "g/i/2.0.0")
		ci.ok(t, "import", web.URL+"/one.raw", "g/i/2.1.0")
		ci.ok(t, "version", "copy", "g/i/1.1.0", "g/i/2.2.0")
		send(t, ci, 200, "PUT", "/v1/galleries/g/images/i/versions/2.3.0", `{"imports": [{"lun": -1, "uri": "`+web.URL+`/two.raw"}]}`)
		for _, name := range []string{"2.0.0", "2.1.0", "2.2.0", "2.3.0"} {
			v := read[v1.Version](t, s.user, "version", "show", "g/i/"+name)
			if !v.Encrypted || len(v.TargetRegions) != 2 || v.TargetRegions[1].ReplicaCount != 2 {
				t.Errorf("%s: encrypted %t in %+v", name, v.Encrypted, v.TargetRegions)
			}
		}
		ci.fails(t, 5, []string{"requires encryption"}, "publish", one, "g/i/3.0.0", "--no-defaults")
		s.ok(t, "image", "update", "g/i", "--require-encryption=false")
		if v := read[v1.Version](t, ci, "publish", one, "g/i/3.0.0", "--no-defaults"); v.Encrypted || len(v.TargetRegions) != 1 {
			t.Errorf("without defaults: encrypted %t in %+v", v.Encrypted, v.TargetRegions)
		}
		for range 2 { // the second run retries the failed import
			ci.fails(t, 2, []string{"could not be imported"}, "import", web.URL+"/missing.raw", "g/i/3.1.0")
		}
		ci.ok(t, "import", web.URL+"/one.raw", "g/i/3.1.0")
		send(t, ci, 409, "DELETE", "/v1/galleries/g/images/i/versions/3.1.0/failed-import", "")
	})
	t.Run("custom roles", func(t *testing.T) {
		s.ok(t, "acl", "role", "create", "Cleaner", "--actions", "Microsoft.Compute/galleries/*", "--not-actions", "*/write")
		s.fails(t, 5, nil, "acl", "role", "create", "Image Publisher", "--actions", "*/read")
		s.fails(t, 2, []string{"--not-actions", "must end in"}, "acl", "role", "create", "Typo", "--actions", "*/read, */delete",
			"--not-actions", "Microsoft.Compute/galleries/images/versions/purge")
		s.fails(t, 5, []string{"built-in"}, "acl", "role", "delete", "Reader")
		if out := s.ok(t, "acl", "role", "show", "cleaner"); !strings.Contains(out, "*/write") {
			t.Errorf("the role lacks its exception: %s", out)
		}
		principal, cleaner := s.join(t, "cleaner")
		assignment := read[v1.Assignment](t, s.user, "acl", "role", "assign", "Cleaner", principal.ID)
		cleaner.fails(t, 4, nil, "publish", one, "g/i/4.0.0") // its wildcard does not grant the create action
		s.fails(t, 5, nil, "acl", "role", "delete", "Cleaner")
		s.ok(t, "acl", "role", "unassign", assignment.ID)
		s.ok(t, "acl", "role", "delete", "Cleaner")
		if slices.ContainsFunc(read[[]v1.Role](t, s.user, "acl", "role", "list"), func(r v1.Role) bool { return r.Name == "Cleaner" }) {
			t.Error("the role is still listed")
		}
	})
}
