package rescuecmd

import (
	"io/fs"
	"os"
	"path/filepath"

	"loggia/internal/clierr"
	"loggia/transfer/repository"
)

// maxInspected limits the directory entries that checkNotServerData visits. MinIO has a metadata file for each object,
// so its directory shows one among the first few.
const maxInspected = 500

// checkNotServerData refuses the data directory of an S3 server such as MinIO, and any bucket or prefix in it. Such a
// server keeps each object as a folder in a format of its own, so the directory would look like a store without versions.
func checkNotServerData(dir string) error {
	identityIsFolder := false
	for _, root := range []string{filepath.Join(dir, "objects"), dir} {
		identity, err := os.Stat(filepath.Join(root, repository.IdentityKey))
		if err != nil {
			continue
		}
		if !identity.IsDir() {
			return nil // a directory store, or a copy of a bucket
		}
		identityIsFolder = true
	}
	if identityIsFolder || hasObjectMetadata(dir) {
		return clierr.Usagef("%s is in the data directory of an S3 server such as MinIO, which keeps objects in its own format; "+
			"start that server on it, and pass --store s3://BUCKET/PREFIX with --s3-endpoint", dir)
	}
	return nil
}

func hasObjectMetadata(dir string) (found bool) {
	inspected := 0
	// A directory that cannot be read is reported when the store is opened.
	_ = fs.WalkDir(os.DirFS(dir), ".", func(_ string, entry fs.DirEntry, err error) error {
		inspected++
		found = err == nil && entry.Name() == "xl.meta"
		if found || inspected == maxInspected {
			return fs.SkipAll
		}
		return nil
	})
	return found
}
