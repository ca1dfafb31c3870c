//go:build full

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/harness/s3servers"
)

func TestReloadStoreCredentials(t *testing.T) {
	t.Parallel()
	server := s3servers.Start(t, s3servers.VersityGW)
	store := fmt.Sprintf("- {kind: s3, s3: {endpoint: '%s', bucket: %s, region: %s, style: path, ca_file: %s, "+
		"access_key: %s, secret_key: %s}}",
		server.Endpoint, server.NewBucket(t), server.Region, server.CAFile, server.AccessKey, server.SecretKey)
	s := startServers(t, []string{"a"}, map[string]string{"a": store})
	good := loadText(t, s.conf["a"])
	bad := strings.Replace(good, "secret_key: ", "secret_key: wrong", 1)
	disk, pulled := image(t, filepath.Join(s.dir, "disk"), 2, 1), filepath.Join(s.dir, "pulled")
	s.ok(t, "publish", disk, "g/i/1.0.0")

	// A store in service uses the new key at once.
	s.reload(t, "a", bad, "configuration reloaded")
	if r := s.run(t, "verify", "--region", "a"); r.code == 0 || r.code == 2 {
		t.Errorf("want the store to refuse the new key, got %+v", r)
	}

	// So does a store that could not be opened.
	s.daemons["a"].stop(t)
	s.begin("a")
	eventually(t, "the server", func() error { return s.command("members").Run() })
	s.reload(t, "a", good, "configuration reloaded")
	s.ready(t, "a")
	s.ok(t, "pull", "g/i/1.0.0", "-o", pulled)
	same(t, pulled, disk)
	s.ok(t, "verify", "--region", "a")
}
