package repository

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/internal/localindex"
	"loggia/transfer/manifest"
)

// Errors for a chunk that a repository should contain but cannot return. After either, the replica needs a repair.
var (
	// ErrMissing means that no live segment lists the chunk, or that its pack does not exist. In the second case the
	// error also matches blobstore.ErrNotFound.
	ErrMissing = errors.New("chunk is missing")
	// ErrDamaged means that stored bytes do not match their digest.
	ErrDamaged = errors.New("stored data is damaged")
)

// Unreadable reports whether an error from reading a tree is due to missing or invalid data, and not to a store
// failure.
func Unreadable(err error) bool {
	for _, bad := range []error{ErrMissing, ErrDamaged, manifest.ErrDamaged, manifest.ErrInvalid, manifest.ErrLimit, manifest.ErrVersion} {
		if errors.Is(err, bad) {
			return true
		}
	}
	return false
}

// Options configures a Repository.
type Options struct {
	Store blobstore.Store // including its decorators; this package does not retry
	Keys  Keys
	// Cache is the directory for this repository's local segment files and must not be shared. It is created if needed,
	// and losing it is safe.
	Cache   string
	Pool    *buffer.Pool       // provides read buffers
	Decoder frame.Decompressor // decompresses frames
	// Nodes is a tree cache that several repositories can share. If it is nil, each View and Writer has a small private
	// one.
	Nodes *NodeCache
	// Indexes holds the limits that the local indexes of several repositories share. If it is nil, the repository has its
	// own, and leaves no disk space free.
	Indexes *IndexLimits
	// Encryption supplies the key of the data frames. If it is nil, they are not encrypted.
	Encryption KeySource
	// Observer, if not nil, is told of failed reads.
	Observer ReadObserver
}

// ReadObserver is notified of every failed read of a frame or an index segment, even if the caller works around the
// failure.
type ReadObserver interface {
	// ReadFailed gets the object's key, the offset of the read, and ErrDamaged, ErrMissing or a store error. It must not
	// block.
	ReadFailed(key string, offset int64, err error)
}

// observe passes the error of a read to the Observer, and returns it.
func (r *Repository) observe(key string, offset int64, err error) error {
	ofStore := errors.Is(err, blobstore.ErrUnavailable) || errors.Is(err, blobstore.ErrForbidden)
	if r.Observer != nil && (Unreadable(err) || ofStore) {
		r.Observer.ReadFailed(key, offset, err)
	}
	return err
}

// Validate returns an error if a required option is missing.
func (o Options) Validate() error {
	if o.Store == nil || o.Keys == (Keys{}) || o.Cache == "" || o.Pool == nil || o.Decoder == nil {
		return errors.New("repository needs a store, keys, a cache directory, a pool and a decoder")
	}
	return nil
}

// Repository reads and writes one repository. It is safe for concurrent use and need not be closed. Create only one per
// cache directory.
type Repository struct {
	Options
	requests atomic.Int64
	local    *local
}

// local is the state of the cache directory.
type local struct {
	index   *localindex.Index
	limits  *IndexLimits
	refused atomic.Int64 // bytes for which there was no room
	tidying sync.Mutex   // held by a Tidy that may merge medium segments

	mu      sync.Mutex
	writers map[string]bool // directories of open Writers

	leftovers leftovers
}

// New returns a Repository. It creates the cache directory and does not access the store.
func New(o Options) (*Repository, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(o.Cache, 0o700); err != nil {
		return nil, cacheError("create index cache", err)
	}
	limits := o.Indexes
	if limits == nil {
		limits = NewIndexLimits(IndexOptions{})
	}
	r := &Repository{Options: o, local: &local{limits: limits, writers: make(map[string]bool)}}
	r.local.index = localindex.New(o.Cache, limits.shared, r.fetchObserved)
	return r, nil
}

// Over returns a Repository that sends its requests through s, another wrapper of the same store, such as a
// rate-limited one. It shares the cache directory with r but not the node cache, so it reads trees from the store.
// It has no Observer, so its user must report what it finds.
func (r *Repository) Over(s blobstore.Store) *Repository {
	o := r.Options
	o.Store = s
	o.Nodes = nil
	o.Observer = nil
	return &Repository{Options: o, local: r.local}
}

// Requests returns the number of store requests so far. A listing counts as one.
func (r *Repository) Requests() int64 { return r.requests.Load() }

// SegmentRef identifies an index segment, with the fields that the cluster state records for it.
type SegmentRef struct {
	Epoch  uint64
	ID     digest.Digest
	Size   int64 // bytes
	Chunks int64
}

// ReadFrame reads the frame at loc and verifies its id. It uses buf if that is large enough. It returns ErrDamaged,
// ErrMissing or a store error.
func (r *Repository) ReadFrame(ctx context.Context, loc index.Location, buf []byte) ([]byte, error) {
	if cap(buf) < int(loc.FrameStored) {
		buf = make([]byte, loc.FrameStored)
	}
	buf = buf[:loc.FrameStored]
	if err := r.readRange(ctx, loc, loc.FrameOffset, buf); err != nil {
		return nil, err
	}
	return buf, r.checkFrame(loc, buf)
}

func (r *Repository) checkFrame(loc index.Location, stored []byte) error {
	return r.checkFrameID(loc, frame.ID(stored))
}

// checkFrameID returns ErrDamaged if id, the hash of what was read at loc, is not the id of that frame.
func (r *Repository) checkFrameID(loc index.Location, id digest.Digest) error {
	if id != loc.FrameID {
		key := r.packKey(loc)
		err := fmt.Errorf("%w: frame %s at %d of pack %s", ErrDamaged, loc.FrameID.Short(), loc.FrameOffset, key)
		return r.observe(key, loc.FrameOffset, err)
	}
	return nil
}

func (r *Repository) packKey(loc index.Location) string {
	return r.Keys.Pack(loc.Kind, loc.Epoch, loc.Pack)
}

func (r *Repository) readRange(ctx context.Context, loc index.Location, off int64, b []byte) error {
	if r.readCached(loc, off, b) {
		return nil
	}
	key := r.packKey(loc)
	r.requests.Add(1)
	rd, err := r.Store.Get(ctx, key, off, int64(len(b)))
	if err != nil {
		return r.observe(key, off, readError(key, err))
	}
	defer rd.Close()
	if _, err := io.ReadFull(rd, b); err != nil {
		return r.observe(key, off, readError(key, err))
	}
	return nil
}

// readError maps a failed pack read to ErrMissing or ErrDamaged where one of them applies.
func readError(key string, err error) error {
	switch {
	case errors.Is(err, blobstore.ErrNotFound):
		return fmt.Errorf("%w: pack %s: %w", ErrMissing, key, err)
	case errors.Is(err, blobstore.ErrUnavailable): // a broken connection may wrap io.EOF
	case errors.Is(err, blobstore.ErrDamaged), errors.Is(err, blobstore.ErrRange),
		errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: pack %s: %w", ErrDamaged, key, err)
	}
	return fmt.Errorf("read pack %s: %w", key, err)
}

func (r *Repository) plainFrame(ctx context.Context, loc index.Location) ([]byte, error) {
	buf, err := r.Pool.Get(ctx, int(loc.FrameStored))
	if err != nil {
		return nil, fmt.Errorf("allocate memory to read a frame: %w", err)
	}
	defer buf.Release()
	stored, err := r.ReadFrame(ctx, loc, buf.Bytes())
	if err != nil {
		return nil, err
	}
	return r.decompress(ctx, loc, stored)
}

func (r *Repository) decompress(ctx context.Context, loc index.Location, stored []byte) ([]byte, error) {
	dec, err := r.DecoderFor(ctx, stored)
	if err != nil {
		return nil, err
	}
	plain, err := frame.Decode(nil, stored, dec)
	if err != nil {
		return nil, fmt.Errorf("%w: frame %s: %w", ErrDamaged, loc.FrameID.Short(), err)
	}
	return plain, nil
}

// extractChunk returns a verified chunk from a decompressed frame.
func extractChunk(plain []byte, id chunk.ID, offset, length uint32) ([]byte, error) {
	if uint64(offset)+uint64(length) > uint64(len(plain)) {
		return nil, fmt.Errorf("%w: chunk %s beyond its frame", ErrDamaged, id.Short())
	}
	b := plain[offset : offset+length : offset+length]
	if digest.Of(b) != id {
		return nil, fmt.Errorf("%w: chunk %s does not match its digest", ErrDamaged, id.Short())
	}
	return b, nil
}

// writerDir makes a directory for a Writer's local files, in the same file system as the cache.
func (r *Repository) writerDir() (string, error) {
	r.local.mu.Lock()
	defer r.local.mu.Unlock()
	_ = os.MkdirAll(r.Cache, 0o700) // it may have been deleted; MkdirTemp reports a failure
	dir, err := os.MkdirTemp(r.Cache, writerPrefix)
	if err != nil {
		return "", cacheError("create directory of local segments", err)
	}
	r.local.writers[filepath.Base(dir)] = true
	return dir, nil
}

func (r *Repository) dropWriterDir(dir string) {
	r.local.mu.Lock()
	defer r.local.mu.Unlock()
	os.RemoveAll(dir)
	delete(r.local.writers, filepath.Base(dir))
}

func (r *Repository) segmentPath(id digest.Digest) string {
	return r.local.index.Path(id)
}

// Presign returns a presigned URL for exactly n bytes of a pack, starting at the frame of loc. Anyone who has the URL can
// read those bytes until life has elapsed. It returns errors.ErrUnsupported if the store cannot presign URLs.
func (r *Repository) Presign(ctx context.Context, loc index.Location, n int64, life time.Duration) (blobstore.PresignedURL, error) {
	l, ok := blobstore.PresignerOf(r.Store)
	if !ok {
		return blobstore.PresignedURL{}, fmt.Errorf("presign pack URL: %w", errors.ErrUnsupported)
	}
	return l.Presign(ctx, r.packKey(loc), loc.FrameOffset, n, life)
}
