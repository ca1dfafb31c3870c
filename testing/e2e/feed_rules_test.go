//go:build full

package e2e

import (
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/internal/digest"
)

// feedReader reads versions of the image debian from one feed, through all three protocols.
type feedReader struct {
	*cluster
	v1.Feed
}

func (c *cluster) feedReader(t *testing.T, u user, name string) feedReader {
	t.Helper()
	return feedReader{c, read[v1.Feed](t, u, "feed", "show", name)}
}

func (f feedReader) get(t *testing.T, url string) (int, string) {
	t.Helper()
	resp := f.openURL(t, "GET", url, "Authorization", basicAuth(f.Secret))
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatalf("GET %s: %v", url, err)
	}
	return resp.StatusCode, string(body)
}

func (f feedReader) repository() string {
	return "https://" + strings.Replace(f.Registry, "/", "/v2/", 1) + "/debian"
}

// index waits until a version is listed, and returns its OCI index.
func (f feedReader) index(t *testing.T, version string) (index string) {
	t.Helper()
	eventually(t, "version "+version+" in feed "+f.Name, func() error {
		var status int
		if status, index = f.get(t, f.repository()+"/manifests/"+version); status != http.StatusOK {
			return fmt.Errorf("%d %s", status, index)
		}
		return nil
	})
	return index
}

// want expects one status for a version's qcow2 file from each protocol. The lists name it only if that is 200.
func (f feedReader) want(t *testing.T, version string, qcow2 digest.Digest, want int) {
	t.Helper()
	if want == http.StatusOK {
		f.index(t, version)
	}
	for _, url := range []string{f.FilesURL + "/debian/debian-" + version + ".qcow2", f.repository() + "/blobs/sha256:" + qcow2.String(),
		f.SimplestreamsURL + "/images/debian/" + version + "/disk.qcow2"} {
		if status, body := f.get(t, url); status != want || status == http.StatusOK && digest.Of([]byte(body)) != qcow2 {
			t.Errorf("GET %s: %d %.200q, want %d", url, status, body, want)
		}
	}
	for _, url := range []string{f.FilesURL + "/debian/SHA256SUMS", f.repository() + "/tags/list",
		f.SimplestreamsURL + "/streams/v1/images.json"} {
		if status, body := f.get(t, url); strings.Contains(body, version) != (want == http.StatusOK) {
			t.Errorf("GET %s: %d %s; the file of %s has the status %d", url, status, body, version, want)
		}
	}
}

// wantHidden expects each protocol to answer for one image and selector as it does for another, which does not exist.
func (f feedReader) wantHidden(t *testing.T, image, selector, absentImage, absentSelector string) {
	t.Helper()
	rename := strings.NewReplacer(image, absentImage, selector, absentSelector)
	for _, url := range [][2]string{
		{f.FilesURL, "/" + image + "/" + image + "-" + selector + ".qcow2"},
		{strings.TrimSuffix(f.repository(), "/debian"), "/" + image + "/manifests/" + selector},
		{f.SimplestreamsURL, "/images/" + image + "/" + selector + "/metadata.tar.xz"},
	} {
		status, body := f.get(t, url[0]+url[1])
		if _, want := f.get(t, url[0]+rename.Replace(url[1])); status != http.StatusNotFound || rename.Replace(body) != want {
			t.Errorf("GET %s: %d %s, want 404 %s", url[1], status, body, want)
		}
	}
}

// publishForFeed publishes a new disk as g/debian/VERSION, and returns the digest of the qcow2 file that a pull writes.
func publishForFeed(t *testing.T, u user, version string, seed uint64, flags ...string) digest.Digest {
	t.Helper()
	dir := t.TempDir()
	u.ok(t, append([]string{"publish", image(t, filepath.Join(dir, "raw"), 2, seed), "g/debian/" + version}, flags...)...)
	u.ok(t, "pull", "g/debian/"+version, "--format", "qcow2", "-o", filepath.Join(dir, "qcow2"))
	return digest.Of([]byte(loadText(t, filepath.Join(dir, "qcow2"))))
}

func TestFeedsObeyTheRulesOfReads(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	one := publishForFeed(t, s.user, "1.0.0", 1)
	s.ok(t, "feed", "create", "private", "--gallery", "g")
	s.ok(t, "feed", "create", "public", "--gallery", "g", "--anonymous")
	private, public := s.feedReader(t, s.user, "private"), s.feedReader(t, s.user, "public")
	index := private.index(t, "1.0.0")

	t.Run("the activity log and download counts", func(t *testing.T) {
		s.ok(t, "publish", image(t, filepath.Join(t.TempDir(), "raw"), 2, 2), "g/debian/0.1.0")
		private.index(t, "0.1.0")
		_, sum := private.get(t, private.FilesURL+"/debian/debian-0.1.0.qcow2.sha256")
		qcow2, err := digest.Parse(sum[:64])
		if err != nil {
			t.Fatal(err)
		}
		private.want(t, "0.1.0", qcow2, 200)
		if e := awaitEvent(t, s.user, "g/debian/0.1.0", "--category", "DataAccess"); e.Note != "feed private" || e.Address != "127.0.0.1" {
			t.Errorf("the download is logged as %+v", e)
		}
		eventually(t, "3 downloads, without the lists and manifests", func() error {
			if v := read[v1.Version](t, s.user, "version", "show", "g/debian/0.1.0"); v.DownloadCount != 3 {
				return fmt.Errorf("%d downloads", v.DownloadCount)
			}
			return nil
		})
	})
	t.Run("encryption", func(t *testing.T) {
		s.ok(t, "encryption-set", "create", "prod")
		encrypted := publishForFeed(t, s.user, "2.0.0", 3, "--encryption-set", "prod")
		exposed := private.SimplestreamsURL
		private := private
		private.SimplestreamsURL = exposed[:strings.LastIndexByte(exposed, '/')] // the feed's secret is sent as the password
		private.want(t, "2.0.0", encrypted, 200)
		s.wantDownload(t, exposed+"/images/debian/2.0.0/disk.qcow2", 404, "")
		public.want(t, "2.0.0", encrypted, 404)
		if public.index(t, "latest") != index || private.index(t, "latest") == index {
			t.Error("latest must be the encrypted version in the private feed only")
		}
		s.ok(t, "publish", image(t, filepath.Join(t.TempDir(), "raw"), 2, 6), "g/vault/1.0.0", "--encryption-set", "prod")
		s.ok(t, "channel", "set", "g/debian/inner", "2.0.0")
		for _, revoked := range []bool{false, true} {
			if revoked {
				s.ok(t, "version", "revoke", "g/debian/2.0.0", "--reason", "internal matter")
				s.wantDownload(t, private.FilesURL+"/"+private.Secret+"/debian/debian-inner.qcow2", 410, "internal matter")
			}
			public.wantHidden(t, "vault", "1.0.0", "absent", "1.0.0")
			public.wantHidden(t, "debian", "2.0.0", "debian", "9.0.0")
			public.wantHidden(t, "debian", "inner", "debian", "absent")
		}
		s.ok(t, "channel", "delete", "g/debian/inner")
		s.ok(t, "version", "delete", "g/vault/1.0.0")
		s.ok(t, "version", "delete", "g/debian/2.0.0") // so that the gallery can be shared
		private.want(t, "2.0.0", encrypted, 404)
	})
	t.Run("quarantine", func(t *testing.T) {
		bad := publishForFeed(t, s.user, "3.0.0", 4)
		public.want(t, "3.0.0", bad, 200)
		id := read[struct{ UniqueID string }](t, s.user, "share", "community", "g", "--prefix", "contoso", "--eula", "terms",
			"--publisher-email", "a@example.org", "--publisher-url", "https://example.org").UniqueID
		s.ok(t, "community", "quarantine", id+"/Images/debian/Versions/3.0.0", "--details", "malware")
		public.want(t, "3.0.0", bad, 404)
		private.want(t, "3.0.0", bad, 404)
	})
	t.Run("soft delete", func(t *testing.T) {
		s.ok(t, "gallery", "update", "g", "--soft-delete-days", "3")
		s.ok(t, "version", "delete", "g/debian/1.0.0")
		private.want(t, "1.0.0", one, 404)
		s.ok(t, "version", "restore", "g/debian/1.0.0")
		private.want(t, "1.0.0", one, 200)
		if got := private.index(t, "1.0.0"); got != index {
			t.Errorf("the restored version has the index %s, want %s", got, index)
		}
	})
	t.Run("a second tenant with the same names", func(t *testing.T) {
		_, _, acme := s.secondTenant(t)
		acme.fails(t, 3, []string{"does not exist"}, "feed", "show", "private")
		theirs := publishForFeed(t, acme, "1.0.0", 5)
		acme.ok(t, "feed", "create", "private", "--gallery", "g")
		twin := s.feedReader(t, acme, "private")
		twin.want(t, "1.0.0", theirs, 200)
		private.want(t, "1.0.0", one, 200)
		s.wantDownload(t, twin.repository()+"/blobs/sha256:"+one.String(), 404, "BLOB_UNKNOWN", "Authorization", basicAuth(twin.Secret))
		s.wantDownload(t, private.FilesURL+"/", 401, "", "Authorization", basicAuth(twin.Secret))
		s.wantDownload(t, private.FilesURL+"/", 404, "", "Authorization", basicAuth(acme.value("LOGGIA_TOKEN")))
	})
	t.Run("a lock", func(t *testing.T) {
		s.ok(t, "lock", "create", "keep", "g", "--level", "ReadOnly")
		s.fails(t, 5, []string{"keep"}, "feed", "delete", "private")
		s.ok(t, "feed", "rotate", "private")
		private.want(t, "1.0.0", one, 401)
		private = s.feedReader(t, s.user, "private")
	})

	// A restored backup keeps the secret and the digests.
	backup := filepath.Join(t.TempDir(), "backup")
	s.ok(t, "operator", "backup", backup)
	s.lose(t, "a")
	s.ok(t, "operator", "restore", backup, "--config", s.conf["a"], "--hold-downloads=false")
	s.begin("a")
	s.ready(t, "a")
	private.want(t, "1.0.0", one, 200)
	if got := private.index(t, "1.0.0"); got != index {
		t.Errorf("after a restore the index is %s, want %s", got, index)
	}
}

func TestFeedsWithoutAQuorum(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, nil)
	qcow2 := publishForFeed(t, s.user, "1.0.0", 1, "--regions", "a,b")
	s.ok(t, "gallery", "create", "strict", "--max-stale", "10s")
	s.ok(t, "feed", "create", "strict", "--gallery", "strict")
	s.ok(t, "feed", "create", "golden", "--gallery", "g")
	golden, strict := s.feedReader(t, s.at("b"), "golden"), s.feedReader(t, s.at("b"), "strict")
	golden.index(t, "1.0.0")

	s.daemons["a"].kill(t)
	s.daemons["c"].kill(t)
	eventually(t, "the staleness limit", func() error {
		if status, body := strict.get(t, strict.FilesURL+"/"); !strings.Contains(body, "staleness limit") {
			return fmt.Errorf("%d %s", status, body)
		}
		return nil
	})
	strict.want(t, "1.0.0", qcow2, 503)
	golden.want(t, "1.0.0", qcow2, 200)
}
