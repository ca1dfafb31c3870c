package known

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"loggia/diskformat"
	"loggia/internal/atomicfile"
)

const (
	// maxManifest is the maximum size of one manifest, enough for about 70 GB of data. Larger images are not cached.
	maxManifest = 128 << 20
	// maxNodes bounds the memory for the positions of a manifest's nodes. It is enough for a disk of almost 4 TiB.
	maxNodes = 1 << 16
	// maxFiles and maxTotal limit a folder. The least recently used manifests are removed first.
	maxFiles = 64
	maxTotal = 256 << 20
)

// Folder is a directory of cached manifests. Several processes may use it at once.
type Folder string

// path returns the manifest's path for the file with the given stamp. Renaming the file does not change it.
func (d Folder) path(s diskformat.Stamp) string {
	var b []byte
	for _, v := range []uint64{s.Device, s.Inode, uint64(s.Size), uint64(s.Modified.UnixNano())} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	sum := sha256.Sum256(b)
	return filepath.Join(string(d), hex.EncodeToString(sum[:16]))
}

// save writes a manifest and trims the folder. It does not sync, because nodes are verified when they are read.
func (d Folder) save(s diskformat.Stamp, write func(io.Writer) error) error {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return err
	}
	if err := atomicfile.WriteCache(d.path(s), 0o600, write); err != nil {
		return err
	}
	return d.trim()
}

// trim removes the least recently used manifests that exceed the limits.
func (d Folder) trim() error {
	entries, err := os.ReadDir(string(d))
	if err != nil {
		return err
	}
	var files []fs.FileInfo
	for _, e := range entries {
		if info, err := e.Info(); err == nil && info.Mode().IsRegular() { // ignore files that were deleted meanwhile
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	var total int64
	for i, f := range files {
		total += f.Size()
		if i < maxFiles && total <= maxTotal {
			continue
		}
		if err := os.Remove(filepath.Join(string(d), f.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// used updates a manifest's modification time, by which trim evicts. Errors are ignored, because they affect only that order.
func (d Folder) used(s diskformat.Stamp) {
	now := time.Now()
	_ = os.Chtimes(d.path(s), now, now)
}
