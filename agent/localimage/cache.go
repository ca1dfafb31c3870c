package localimage

import (
	"context"
	"path/filepath"

	"loggia/diskformat"
	"loggia/internal/userdir"
	"loggia/transfer/chunk"
	"loggia/transfer/known"
	"loggia/transfer/pull"
)

// knownDisks returns the cache directory for the manifests of local images, or "" if there is none.
func knownDisks() known.Folder {
	dir, err := userdir.Cache()
	if err != nil {
		return ""
	}
	return known.Folder(filepath.Join(dir, "disks"))
}

// Remember caches the manifest of a local image in its current state. The cache is optional, so errors are ignored.
func Remember(ctx context.Context, r *known.Recorder, s diskformat.Stamp, root chunk.ID) {
	if dir := knownDisks(); dir != "" && s.Size > 0 { // changes to a device cannot be detected
		_ = r.Keep(ctx, dir, s, root)
	}
}

// RememberFile is Remember for a file that was just written.
func RememberFile(ctx context.Context, r *known.Recorder, path string, root chunk.ID) {
	if g, err := diskformat.Watch(path); err == nil {
		Remember(ctx, r, g.Stamp(), root)
	}
}

// KnownChunks returns the cached chunks of a local image, or nil if there are none.
func KnownChunks(s diskformat.Stamp) pull.KnownChunks {
	dir := knownDisks()
	if dir == "" || s.Size == 0 {
		return nil
	}
	m, err := dir.Open(s)
	if err != nil {
		return nil
	}
	return m
}
