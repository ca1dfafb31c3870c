package repository

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/index"
)

// Name prefixes of temporary entries in the cache directory.
const (
	writerPrefix = ".writer-"
	fetchPrefix  = ".fetch-"
)

const parallelFetches = 4

// openSegments opens the local files of refs, in the same order, and downloads the missing ones.
func (r *Repository) openSegments(ctx context.Context, refs []SegmentRef) ([]*index.Segment, error) {
	segments := make([]*index.Segment, len(refs))
	g, gctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelFetches)
	for i, ref := range refs {
		g.Go(func() (err error) {
			segments[i], err = r.openSegment(gctx, ref)
			return err
		})
	}
	if err := g.Wait(); err != nil {
		closeSegments(segments)
		return nil, err
	}
	return segments, nil
}

func closeSegments(segments []*index.Segment) error {
	var errs []error
	for _, s := range segments {
		if s != nil {
			errs = append(errs, s.Close())
		}
	}
	return errors.Join(errs...)
}

// openSegment opens a segment's local file. The file was verified on download, and each process verifies it again to
// detect disk corruption. A missing or corrupt file is downloaded once.
func (r *Repository) openSegment(ctx context.Context, ref SegmentRef) (*index.Segment, error) {
	path := r.segmentPath(ref.ID)
	if info, err := os.Stat(path); err == nil && (ref.Size == 0 || info.Size() == ref.Size) {
		if s, err := index.OpenFile(path); err == nil {
			if r.verifyOnce(s, ref.ID) == nil {
				return s, nil
			}
			s.Close()
		}
	}
	if err := r.fetchSegment(ctx, ref, path); err != nil {
		return nil, r.observe(r.Keys.Segment(ref.Epoch, ref.ID), 0, err)
	}
	s, err := index.OpenFile(path)
	if errors.Is(err, index.ErrDamaged) {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return s, err
}

// verifyOnce verifies a local segment file against its id, once per process. Undetected corruption would spread,
// because lookup results are copied into other segments.
func (r *Repository) verifyOnce(s *index.Segment, id digest.Digest) error {
	r.local.mu.Lock()
	known := r.local.verified[id]
	r.local.mu.Unlock()
	if known {
		return nil
	}
	if err := index.Verify(io.NewSectionReader(s, 0, s.Size()), id); err != nil {
		return err
	}
	r.markVerified(id)
	return nil
}

func (r *Repository) markVerified(id digest.Digest) {
	r.local.mu.Lock()
	defer r.local.mu.Unlock()
	r.local.verified[id] = true
}

// fetchSegment downloads a segment to a temporary file, and renames it to path once it is verified and synced.
func (r *Repository) fetchSegment(ctx context.Context, ref SegmentRef, path string) error {
	key := r.Keys.Segment(ref.Epoch, ref.ID)
	r.requests.Add(1)
	body, err := r.Store.Get(ctx, key, 0, -1)
	if err != nil {
		return segmentError(key, err)
	}
	defer body.Close()

	tmp, err := os.CreateTemp(r.Cache, fetchPrefix)
	if err != nil {
		return fmt.Errorf("cache index segment: %w", err)
	}
	defer os.Remove(tmp.Name()) // does nothing after the rename
	defer tmp.Close()

	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(tmp, hash), io.LimitReader(body, index.MaxSegment+1)); err != nil {
		return segmentError(key, err)
	}
	if got := digest.Digest(hash.Sum(nil)); got != ref.ID {
		return fmt.Errorf("%w: index segment %s has digest %s", ErrDamaged, key, got.Short())
	}

	if err := errors.Join(tmp.Sync(), tmp.Close()); err != nil {
		return fmt.Errorf("cache index segment: %w", err)
	}
	if err := os.Rename(tmp.Name(), path); err != nil {
		return fmt.Errorf("cache index segment: %w", err)
	}
	r.markVerified(ref.ID)
	return nil
}

// isAbandoned reports whether a temporary file is too old to belong to a running download.
func isAbandoned(f os.DirEntry) bool {
	info, err := f.Info()
	return err == nil && time.Since(info.ModTime()) > 24*time.Hour
}

func segmentError(key string, err error) error {
	switch {
	case errors.Is(err, blobstore.ErrNotFound):
		return fmt.Errorf("%w: index segment %s: %w", ErrMissing, key, err)
	case errors.Is(err, blobstore.ErrDamaged):
		return fmt.Errorf("%w: index segment %s: %w", ErrDamaged, key, err)
	}
	return fmt.Errorf("fetch index segment %s: %w", key, err)
}

// Prune removes the local files of segments that are not in keep, and temporary files left by an earlier process. Open
// Views keep working. It does not access the store.
func (r *Repository) Prune(keep []SegmentRef) error {
	live := make(map[string]bool, len(keep))
	ids := make(map[digest.Digest]bool, len(keep))
	for _, ref := range keep {
		live[ref.ID.String()] = true
		ids[ref.ID] = true
	}
	r.local.mu.Lock()
	defer r.local.mu.Unlock()
	maps.DeleteFunc(r.local.verified, func(id digest.Digest, _ bool) bool { return !ids[id] })
	files, err := os.ReadDir(r.Cache)
	if err != nil {
		return fmt.Errorf("prune index cache: %w", err)
	}
	var errs []error
	for _, f := range files {
		stale := strings.HasPrefix(f.Name(), writerPrefix) && !r.local.writers[f.Name()] ||
			strings.HasPrefix(f.Name(), fetchPrefix) && isAbandoned(f)
		if stale || !live[f.Name()] && !strings.HasPrefix(f.Name(), ".") {
			errs = append(errs, os.RemoveAll(filepath.Join(r.Cache, f.Name())))
		}
	}
	return errors.Join(errs...)
}
