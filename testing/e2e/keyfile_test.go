package e2e

import (
	"path/filepath"
	"testing"
)

func TestEncryptionSetNeedsAKeyOutsideTheDataDirectory(t *testing.T) {
	t.Parallel()
	s := startPreparedServers(t, []string{"a", "b"}, nil, "", func(s *servers, region string) {
		if region == "b" {
			s.setEncryption(t, region, "")
		}
	})
	s.at("b").says(t, "encryption-set create prod", 5, "region b", "encryption.key_file")
	s.says(t, "encryption-set show prod", 3)

	// A later region creates its default key file, and doctor says how to move it.
	disk, pulled := image(t, filepath.Join(s.dir, "disk"), 1, 1), filepath.Join(s.dir, "pulled")
	s.at("b").says(t, "encryption-set create prod --location a", 0)
	s.ok(t, "publish", disk, "g/i/1.0.0", "--encryption-set", "prod", "--regions", "a,b", "--wait", "all")
	s.awaitText(t, "Set encryption.key_file to the copy", "doctor")

	s.daemons["b"].stop(t)
	moved := writeIn(t, s.dir, "moved.key", loadText(t, filepath.Join(s.dataDir("b"), "encryption.key")))
	s.setEncryption(t, "b", "key_file: "+moved)
	s.begin("b")
	s.ready(t, "b")
	s.at("b").ok(t, "pull", "g/i/1.0.0", "-o", pulled)
	same(t, pulled, disk)
	s.at("b").says(t, "encryption-set create other", 0)
}
