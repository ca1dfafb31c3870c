// Package localindex is a process's copy of one repository's index: the segment files in a cache directory, and a table
// of sorted runs that tells which of them may list a chunk.
//
// The segments are the truth. A lookup confirms each hit of the table in its segment, and searches the segments that no
// run covers, so its result does not depend on the state of the table.
package localindex

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"loggia/internal/digest"
	"loggia/transfer/index"
)

// ErrUnavailable means that a lookup could not read a segment's local file, nor download it again in time. It says nothing
// about the data in the store. Loading a new List repeats the download and reports its error.
var ErrUnavailable = errors.New("the local copy of the index is unavailable")

// Ref identifies a segment. Size and Chunks may be 0 if they are unknown.
type Ref struct {
	Epoch  uint64
	ID     digest.Digest
	Size   int64
	Chunks int64
}

// chunks returns the number of chunks, or an upper bound if that is unknown.
func (r Ref) chunks() int64 {
	const minRecordBytes = 44
	return cmp.Or(r.Chunks, r.Size/minRecordBytes)
}

// Fetch downloads a segment, verifies it and moves it to Index.Path.
type Fetch func(context.Context, Ref) error

// Index is safe for concurrent use. It has open files and a goroutine only while a List is open.
type Index struct {
	dir    string
	shared *Shared
	fetch  Fetch // replaces a file that a lookup finds missing or corrupt
	policy policy

	table  atomic.Pointer[table] // nil while nothing uses it
	losses atomic.Int64          // counts the files that were found bad and not replaced

	lifecycle  sync.Mutex // held while the table is opened or closed; acquire before mu
	tableUsers int

	mu       sync.Mutex
	segments map[digest.Digest]*segment // all that are open, verified or covered, until they are pruned
	builder  *builder                   // nil if none runs
	closing  bool                       // releaseTable waits for the builder
	failure  error                      // of the last change of the table
	resume   time.Time                  // when the table may be changed again after a failure
	lastDrop time.Time                  // when a bad run was last dropped
}

// New returns the index in a directory. It reads nothing yet.
func New(dir string, shared *Shared, fetch Fetch) *Index {
	return &Index{dir: dir, shared: shared, fetch: fetch, policy: shared.policy, segments: map[digest.Digest]*segment{}}
}

// Path returns the name of a segment's file.
func (x *Index) Path(id digest.Digest) string { return filepath.Join(x.dir, id.String()) }

// Owns reports whether an entry of that name in an index's directory is a segment or the table.
func Owns(name string) bool {
	_, err := digest.Parse(name)
	return err == nil || name == runsDir
}

// Err returns why the table could not be written, or nil. Lookups are then slower, but correct.
func (x *Index) Err() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.failure
}

// List returns a list of segments, newest first, without reading them. The caller must close it.
func (x *Index) List(refs []Ref) *List {
	l := &List{x: x, refs: refs, segments: make([]*segment, len(refs)), losses: x.losses.Load()}
	l.usesTable = len(refs) > x.policy.maxLarge // a scrub opens each segment by itself
	if l.usesTable {
		x.acquireTable()
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	for i, ref := range refs {
		s := x.segment(ref.ID)
		s.users.Add(1)
		s.ref = ref
		l.segments[i] = s
	}
	return l
}

// segment returns the state of a segment, which it creates if needed. The caller must hold x.mu.
func (x *Index) segment(id digest.Digest) *segment {
	s := x.segments[id]
	if s == nil {
		s = &segment{x: x, id: id}
		x.segments[id] = s
	}
	return s
}

// release ends one use of each segment.
func (x *Index) release(segments []*segment) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, s := range segments {
		if s.users.Add(-1) > 0 {
			continue
		}
		s.close()
		s.wanted = false
		if s.provisional {
			_ = x.remove(s.id) // Prune tries again
		}
	}
}

// remove deletes the file of a segment that has no users. The caller must hold x.mu.
func (x *Index) remove(id digest.Digest) error {
	delete(x.segments, id)
	return os.RemoveAll(x.Path(id))
}

// Add moves new segments into the directory and returns their List. Their files are deleted after their last use,
// unless Stored is called before.
func (x *Index) Add(epoch uint64, files []index.File) (*List, error) {
	refs := make([]Ref, len(files))
	for i, f := range files {
		refs[i] = Ref{Epoch: epoch, ID: f.ID, Size: f.Size, Chunks: int64(f.Chunks)}
	}
	l := x.List(refs)
	for i, f := range files {
		if err := x.addFile(l.segments[i], f.Path); err != nil {
			l.Close()
			return nil, fmt.Errorf("cache index segment: %w", err)
		}
	}
	return l, nil
}

func (x *Index) addFile(s *segment, path string) error {
	if _, err := os.Stat(x.Path(s.id)); err != nil {
		x.mu.Lock()
		s.provisional = true
		x.mu.Unlock()
	}
	if err := os.Rename(path, x.Path(s.id)); err != nil {
		return err
	}
	s.fileReplaced()
	return nil
}

// Stored records that the store has a segment, so its file stays until it is pruned.
func (x *Index) Stored(id digest.Digest) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if s := x.segments[id]; s != nil {
		s.provisional = false
	}
}

// Prune deletes the segments that are neither in keep nor in an open List, and the runs that cover little else.
func (x *Index) Prune(keep map[digest.Digest]bool) error {
	removed, err := x.pruneSegments(keep)
	if removed {
		x.dropObsoleteRuns()
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.startBuilder()
	return err
}

func (x *Index) pruneSegments(keep map[digest.Digest]bool) (removed bool, err error) {
	files, err := os.ReadDir(x.dir)
	if err != nil {
		return false, err
	}
	var ids []digest.Digest
	for _, f := range files {
		if id, err := digest.Parse(f.Name()); err == nil && !keep[id] {
			ids = append(ids, id)
		}
	}
	x.mu.Lock()
	for id := range x.segments {
		if !keep[id] {
			ids = append(ids, id)
		}
	}
	x.mu.Unlock()

	for _, id := range ids { // the lock is not held throughout, because deleting a large file takes a while
		x.mu.Lock()
		if s := x.segments[id]; s == nil || s.users.Load() == 0 {
			err = errors.Join(err, x.remove(id))
			removed = true
		}
		x.mu.Unlock()
	}
	return removed, err
}
