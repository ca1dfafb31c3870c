//go:build full

package servercmd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/node/config"
)

// It needs root.
func TestValidateReadsFilesAsTheOwnerOfTheData(t *testing.T) {
	const uid = 65532
	dir := t.TempDir()
	data, key := filepath.Join(dir, "data"), filepath.Join(dir, "key")
	err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755), os.Mkdir(data, 0o700), os.Chown(data, uid, uid),
		os.WriteFile(key, []byte(strings.Repeat("A", 43)+"=\n"), 0o600))
	o, loadErr := config.Load("", func(string) (string, bool) { return "", false },
		map[string]string{"data": data, "region": "west", "bootstrap": "true", "store-path": filepath.Join(dir, "store")})
	if err := errors.Join(err, loadErr); err != nil {
		t.Fatal(err)
	}
	o.Encryption.KeyFile = key
	if err := checkConfig(o, ""); err == nil || !strings.Contains(err.Error(), "permission denied") {
		t.Errorf("a key that only root can read: %v", err)
	}
	if err := errors.Join(os.Chown(key, 0, uid), os.Chmod(key, 0o640), checkConfig(o, "")); err != nil {
		t.Errorf("a key that the group can read: %v", err)
	}
}
