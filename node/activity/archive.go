// Package activity stores, queries and delivers the activity log.
//
// Apply chains the events in the cluster state. Every 1,024 events it moves them to an immutable segment file on each
// node and keeps only their last hash. A node that lacks a file, or has a corrupt one, fetches it from another node.
package activity

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/atomicfile"
)

// Archive is a node's directory of segment files. It implements machine.Archive.
type Archive struct{ dir string }

// ArchiveIn returns the archive in a data directory. It is created on the first write.
func ArchiveIn(dataDir string) Archive { return Archive{filepath.Join(dataDir, "activity")} }

// path includes the hash, because a recovery from an earlier state uses sequence numbers again.
func (a Archive) path(s *gallery.ActivitySegment) string {
	return filepath.Join(a.dir, fmt.Sprintf("%016d-%s.seg", s.Last, s.Hash.Short()))
}

func (a Archive) has(s *gallery.ActivitySegment) bool {
	_, err := os.Stat(a.path(s))
	return err == nil
}

// Store writes the segment of the events, unless it exists.
func (a Archive) Store(events []*gallery.Event) error {
	s := gallery.SegmentOf(events)
	if a.has(s) {
		return nil
	}
	data, err := encodeSegment(events)
	if err != nil {
		return err
	}
	return a.write(s, data)
}

// Read returns a segment's file without verifying it.
func (a Archive) Read(s *gallery.ActivitySegment) ([]byte, error) { return os.ReadFile(a.path(s)) }

// Import verifies and stores a segment file from a backup.
func (a Archive) Import(data []byte) error {
	events, err := decodeSegment(data)
	if err != nil {
		return err
	}
	return a.write(gallery.SegmentOf(events), data)
}

func (a Archive) write(s *gallery.ActivitySegment, data []byte) error {
	if err := os.MkdirAll(a.dir, 0o700); err != nil {
		return err
	}
	if err := atomicfile.Write(a.path(s), data, 0o600); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(a.dir))
}

// prune deletes the files of expired segments. It spares files that are ahead of the view: apply may have just written them.
func (a Archive) prune(v *state.View) error {
	files, err := os.ReadDir(a.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, f := range files {
		var last uint64
		if n, _ := fmt.Sscanf(f.Name(), "%d-", &last); n == 1 && last <= v.ActivityHead().Sequence && v.ActivitySegment(last) == nil {
			err = errors.Join(err, os.Remove(filepath.Join(a.dir, f.Name())))
		}
	}
	return err
}
