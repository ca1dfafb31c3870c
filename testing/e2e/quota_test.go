//go:build full

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"loggia/testing/harness/s3servers"
)

// TestFullBucket restarts a node whose bucket is at the server's quota, then at s3.quota.
func TestFullBucket(t *testing.T) {
	t.Parallel()
	srv := s3servers.Start(t, s3servers.Garage)
	bucket := srv.NewBucket(t)
	store := fmt.Sprintf("- {kind: s3, s3: {endpoint: '%s', bucket: %s, ca_file: %s, access_key: %s, secret_key: %s, quota: 1GiB}}",
		srv.Endpoint, bucket, srv.CAFile, srv.AccessKey, srv.SecretKey)
	s := startServersWith(t, []string{"a"}, map[string]string{"a": store}, "collection: {grace: 100ms}\n")
	small, large := image(t, filepath.Join(t.TempDir(), "small"), 2, 1), image(t, filepath.Join(t.TempDir(), "large"), 40, 2)
	s.ok(t, "publish", small, "g/i/1.0.0")
	s.ok(t, "publish", large, "g/i/2.0.0")
	restartAndPull := func(serverQuota string) {
		t.Helper()
		s.daemons["a"].stop(t)
		if _, err := srv.GarageCLI(t.Context(), "bucket", "set-quotas", bucket, "--max-size", serverQuota); err != nil {
			t.Fatal(err)
		}
		s.begin("a")
		out := filepath.Join(t.TempDir(), "out")
		eventually(t, "a pull from the full store", func() error {
			if r := s.run(t, "pull", "g/i/1.0.0", "-o", out); r.code != 0 {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
		same(t, out, small)
	}
	restartAndPull("1")

	config, err := os.ReadFile(s.conf["a"])
	if err == nil {
		err = os.WriteFile(s.conf["a"], bytes.Replace(config, []byte("quota: 1GiB"), []byte("quota: 6MiB"), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	restartAndPull("none")
	storeState(t, s, "a", "a", "full")
	s.ok(t, "version", "delete", "g/i/2.0.0")
	s.ok(t, "operator", "collect", "--region", "a")
	storeState(t, s, "a", "a", "ok")
	s.ok(t, "verify", "--region", "a")
}
