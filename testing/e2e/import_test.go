//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/minio/minio-go/v7"

	"loggia/testing/harness/s3servers"
)

// TestImport has a region's node fetch images, from a web server and from a bucket that only the node can read.
func TestImport(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	want := image(t, filepath.Join(dir, "disk.raw"), 8, 1)
	convert(t, want, "qcow2", filepath.Join(dir, "disk.qcow2"), "-c")
	web := httptest.NewServer(http.FileServer(http.Dir(dir)))
	t.Cleanup(web.Close)
	srv := s3servers.Start(t, s3servers.Kinds()[0])
	bucket := srv.NewBucket(t)
	store, err := srv.S3()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.FPutObject(t.Context(), bucket, "images/disk.qcow2", filepath.Join(dir, "disk.qcow2"), minio.PutObjectOptions{}); err != nil {
		t.Fatal(err)
	}
	s := startServersWith(t, []string{"a", "b", "c"}, nil, fmt.Sprintf(`imports:
  allow: ['%s']
  networks: ['127.0.0.0/8']
  accounts: {vault: {url: 'https://vault.example/', s3: {endpoint: '%s', bucket: %s, region: %s, ca_file: %s, access_key: %s, secret_key: %s}}}
`, web.URL, srv.Endpoint, bucket, srv.Region, srv.CAFile, srv.AccessKey, srv.SecretKey))
	pulled := func(version string) {
		t.Helper()
		out := filepath.Join(t.TempDir(), "out")
		s.at("b").ok(t, "pull", version, "-o", out)
		same(t, out, want)
	}
	s.ok(t, "import", web.URL+"/disk.qcow2", "g/i/1.0.0", "--regions", "a,b")
	pulled("g/i/1.0.0")
	s.ok(t, "import", "https://vault.example/images/disk.qcow2", "g/i/2.0.0", "--account", "vault", "--location", "b", "--regions", "b")
	pulled("g/i/2.0.0")

	s.ok(t, "import", web.URL+"/disk.qcow2", "g/i/1.0.0")
	s.fails(t, 5, []string{"already exists", "--account"}, "import", "https://vault.example/images/disk.qcow2", "g/i/2.0.0", "--account", "vault")
	s.fails(t, 2, []string{"SourceForbidden"}, "import", "https://vault.example/images/disk.qcow2", "g/i/3.0.0")
	s.fails(t, 2, []string{"--account"}, "import", "s3://images/disk.qcow2", "g/i/4.0.0")
	later := web.URL + "/later.raw"
	s.fails(t, 2, []string{"SourceMissing"}, "import", later, "g/i/5.0.0")
	if err := os.Link(want, filepath.Join(dir, "later.raw")); err != nil {
		t.Fatal(err)
	}
	s.ok(t, "import", later, "g/i/5.0.0") // tried again
}
