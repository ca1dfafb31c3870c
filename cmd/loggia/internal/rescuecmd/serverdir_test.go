package rescuecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDataDirectoryOfAnS3ServerIsRefused(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{
		"minio/.minio.sys/format.json",
		"minio/bucket/west/loggia.json/xl.meta",
		"minio/bucket/west/tenant/0/p/1/pack/xl.meta",
		"other/loggia.json/part.1",
		"store/objects/loggia.json",
		"copy/loggia.json",
		"copy/foreign/xl.meta",
		"unmarked/objects/tenant/0/p/1/pack",
	} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for _, dir := range []string{"minio", "minio/bucket", "minio/bucket/west", "other"} {
		if err := checkNotServerData(filepath.Join(root, dir)); err == nil || !strings.Contains(err.Error(), "s3://") {
			t.Errorf("%s: got %v, want advice to use the server", dir, err)
		}
	}
	for _, dir := range []string{"store", "copy", "unmarked", "missing"} {
		if err := checkNotServerData(filepath.Join(root, dir)); err != nil {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
