// Package pages keeps the page-blob uploads of managed disks until they are imported.
//
// Pages arrive in any order and can be overwritten, so they cannot be chunked on arrival. Each upload is a sparse file
// on one node of the disk's region. Revoking write access starts an ordinary import of that file.
package pages

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"loggia/api/sas"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/diskspace"
	"loggia/internal/steady"
	"loggia/node/member"
	"loggia/node/raftclient"
)

const sweepInterval = 10 * time.Second

// Policy checks a request against a disk's network access policy and the rights of the URL's creator.
// *download.Reader implements it.
type Policy interface {
	AuthorizeSAS(context.Context, *gallery.Snapshot) error
	SASCreatorAllowed(*gallery.Snapshot, gallery.AccessID) bool
}

// Store holds the uploads of one node. It is safe for concurrent use.
type Store struct {
	Dir    string
	Space  *diskspace.Meter // may be nil
	Self   gallery.NodeID
	Region gallery.RegionName
	State  raftclient.State
	Reads  raftclient.ReadBarrier
	Roster member.Roster
	Policy Policy
	Clock  steady.Source
	Log    *slog.Logger

	writes sync.RWMutex // read-locked by each write, so that Open can wait for those that began before a revocation
}

func (s *Store) path(row *gallery.Snapshot) string { return filepath.Join(s.Dir, row.UniqueID) }

func (s *Store) granted(ref gallery.SnapshotRef, access gallery.AccessID) (*gallery.Snapshot, error) {
	row := s.State.View().Snapshot(ref)
	if row != nil && row.Granted(access, s.Clock.Now()) && s.Policy.SASCreatorAllowed(row, access) {
		return row, nil
	}
	return nil, gallery.ErrNotFound
}

// Route says who serves a SAS URL of a managed disk.
func (s *Store) Route(ctx context.Context, ref gallery.SnapshotRef, access gallery.AccessID) (sas.Route, error) {
	row, err := s.granted(ref, access)
	if err != nil { // the grant may be newer than this node's state
		if _, _, err = s.Reads.Barrier(ctx, raftclient.Strong); err == nil {
			row, err = s.granted(ref, access)
		}
	}

	here := func(r *gallery.Replica) bool { return r.Key.Region == s.Region && r.Whole() }
	switch {
	case err != nil:
		return sas.Route{}, err
	case !row.AwaitsUpload():
		if row.Location == s.Region || slices.ContainsFunc(s.State.View().ReplicasOfDisk(row.Disk), here) {
			return sas.Route{}, nil
		}
		return sas.Route{Tenant: row.Tenant, Nodes: s.Roster.NodesIn(row.Location)}, nil
	case row.Staging.Node != s.Self:
		return sas.Route{Tenant: row.Tenant, Nodes: []gallery.NodeID{row.Staging.Node}}, nil
	}

	file := sparseFile{s.path(row), row.Staging.Size + gallery.PageSize}
	whileGranted := func(change func(*os.File) error) error {
		s.writes.RLock()
		defer s.writes.RUnlock()
		if _, err := s.granted(ref, access); err != nil {
			return err
		}
		if locks := s.State.View().BlockingLocks(row.Scope(), false); len(locks) > 0 {
			return &gallery.Error{Kind: gallery.ErrLocked, Message: "a ReadOnly lock protects the disk; remove the lock and try again"}
		}
		return file.update(change)
	}

	return sas.Route{
		Tenant: row.Tenant,
		Upload: &sas.Upload{
			Size:     file.size,
			ETag:     row.UniqueID,
			Modified: row.Created,
			Extents:  file.extents,
			Write: func(offset int64, pages []byte) error {
				return whileGranted(func(f *os.File) error { return s.writePages(f, offset, pages) })
			},
			Clear: func(offset, length int64) error {
				return whileGranted(func(f *os.File) error { return clearPages(ctx, f, offset, length) })
			},
		},
	}, s.Policy.AuthorizeSAS(ctx, row)
}

// Open returns the content of a managed disk that has no source: zeros, or the uploaded VHD.
func (s *Store) Open(row *gallery.Snapshot) (diskformat.Disk, error) {
	if !row.AwaitsUpload() {
		return emptyDisk(row.Staging.Size), nil
	}
	s.writes.Lock()
	defer s.writes.Unlock()
	f, err := os.Open(s.path(row))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: no pages were uploaded, or their node was removed", diskformat.ErrEmpty)
	} else if err != nil {
		return nil, err
	}
	const advice = "the upload must be a complete fixed VHD; grant Write access again to correct it"
	disk, err := diskformat.FromFile(f, diskformat.Options{Format: diskformat.VHD})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", advice, err)
	}
	if disk.Size() != row.Staging.Size {
		return nil, errors.Join(fmt.Errorf("%s: %w: dynamic VHD", advice, diskformat.ErrFormat), disk.Close())
	}
	return disk, nil
}

// Run removes the files of imported and deleted disks until ctx ends.
func (s *Store) Run(ctx context.Context) error {
	for backoff.Sleep(ctx, sweepInterval) == nil {
		if err := s.sweep(ctx); err != nil && ctx.Err() == nil {
			s.Log.Warn("failed to remove finished page uploads; retrying", "error", err)
		}
	}
	return nil
}

func (s *Store) sweep(ctx context.Context) error {
	files, err := os.ReadDir(s.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if len(files) == 0 {
		return nil
	}
	// Only a state that is newer than the listing proves that a file is unused.
	if _, _, err := s.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return nil
	}
	used := map[string]bool{}
	for _, row := range s.State.View().SnapshotsOfSubscription("") {
		if row.AwaitsUpload() {
			used[row.UniqueID] = true
		}
	}
	for _, f := range files {
		if !used[f.Name()] && gallery.ValidID(f.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(s.Dir, f.Name())))
		}
	}
	return err
}

// emptyDisk is a disk of that many zero bytes.
type emptyDisk int64

func (d emptyDisk) Size() int64               { return int64(d) }
func (d emptyDisk) Format() diskformat.Format { return diskformat.Raw }
func (d emptyDisk) Close() error              { return nil }

func (d emptyDisk) NextData(int64) (start, end int64, err error) { return d.Size(), d.Size(), nil }

func (d emptyDisk) ReadAt(p []byte, off int64) (int, error) {
	clear(p)
	if left := max(d.Size()-off, 0); left < int64(len(p)) {
		return int(left), io.EOF
	}
	return len(p), nil
}
