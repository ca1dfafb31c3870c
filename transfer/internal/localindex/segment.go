package localindex

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/transfer/index"
)

const (
	// replaceTimeout limits the download of a segment during a lookup, which its caller cannot cancel.
	replaceTimeout = 20 * time.Second
	// replacePause is how long lookups then fail without another download.
	replacePause = 2 * time.Second
)

// segment is the state of one segment file, which all Lists share.
type segment struct {
	x     *Index
	id    digest.Digest
	users atomic.Int32 // changed under Index.mu

	// Guarded by Index.mu:
	ref         Ref           // from the newest List
	provisional bool          // the store may not have it
	wanted      bool          // the table should cover it
	replacing   chan struct{} // closed when the download for a lookup ends; nil if there is none
	failure     error         // of that download
	failed      time.Time

	verifying sync.Mutex                  // held while the file is hashed
	verified  atomic.Pointer[fs.FileInfo] // the file that matched id
	sums      atomic.Pointer[checksums]   // set before verified; the same for every intact file
	rejected  atomic.Bool                 // the file is unreadable or did not match

	file atomic.Pointer[os.File] // verified; see Shared.setFile
	read atomic.Bool             // since Shared last looked

	onDemand atomic.Pointer[index.Segment]
	inMemory atomic.Pointer[index.Segment] // with its tables, if it is searched for every chunk
}

// reader returns the parsed segment, which reads through s.
func (s *segment) reader(inMemory bool) (*index.Segment, error) {
	if r := s.inMemory.Load(); r != nil {
		return r, nil
	}
	slot, open := &s.onDemand, index.OpenOnDemand
	if inMemory {
		slot, open = &s.inMemory, index.Open
	}
	if r := slot.Load(); r != nil {
		return r, nil
	}
	info := s.verified.Load()
	for info == nil {
		if err := s.openOrReplace(); err != nil {
			return nil, err
		}
		info = s.verified.Load()
	}
	r, err := open(s, (*info).Size())
	if err == nil {
		slot.Store(r)
	}
	return r, err
}

// ReadAt implements io.ReaderAt. It returns only verified bytes, and replaces a file that has changed.
func (s *segment) ReadAt(b []byte, off int64) (int, error) {
	for failures := 0; ; {
		f := s.file.Load()
		if f == nil {
			if err := s.openOrReplace(); err != nil {
				return 0, err
			}
			continue
		}
		if !s.read.Load() {
			s.read.Store(true)
		}
		sums := s.sums.Load()
		n := int(max(0, min(int64(len(b)), sums.size-off)))
		switch err := sums.read(f, b[:n], off); {
		case err == nil && n < len(b):
			return n, io.EOF
		case err == nil:
			return n, nil
		case !errors.Is(err, os.ErrClosed):
			s.verifying.Lock()
			s.distrustFile()
			s.verifying.Unlock()
			failures++
			if failures > 1 {
				return 0, s.lost(err)
			}
		}
	}
}

func (s *segment) close() {
	s.x.shared.setFile(s, nil)
	s.onDemand.Store(nil)
	s.inMemory.Store(nil)
}

// isVerified reports whether info describes the file that was verified, and that file seems unchanged.
func (s *segment) isVerified(info fs.FileInfo) bool {
	known := s.verified.Load()
	return known != nil && os.SameFile(*known, info) && (*known).Size() == info.Size() && (*known).ModTime().Equal(info.ModTime())
}

// verify passes a file to hash, which must read all of it and compare it with s.id. The caller must hold s.verifying.
func (s *segment) verify(f *os.File, info fs.FileInfo, hash func(io.Reader) error) error {
	sums := &checksums{blocks: make([]uint32, 0, min(info.Size(), index.MaxSegment)/blockSize+1)}
	if err := hash(io.TeeReader(io.NewSectionReader(f, 0, index.MaxSegment+1), sums)); err != nil {
		s.distrustFile()
		return err
	}
	s.sums.Store(sums)
	s.verified.Store(&info)
	s.rejected.Store(false)
	return nil
}

// distrustFile makes the next read verify the file. The caller must hold s.verifying, or an earlier check could undo it.
func (s *segment) distrustFile() {
	s.verified.Store(nil)
	s.rejected.Store(true)
	s.x.shared.setFile(s, nil)
}

// fileReplaced makes the next read open and verify the file that this process has just written.
func (s *segment) fileReplaced() {
	s.verifying.Lock()
	defer s.verifying.Unlock()
	s.verified.Store(nil)
	s.rejected.Store(false)
	s.x.shared.setFile(s, nil)
}

// open opens the file, and verifies it unless this process has done so.
func (s *segment) open() error {
	s.verifying.Lock()
	defer s.verifying.Unlock()
	f, err := hostfs.OpenFile(s.x.Path(s.id), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && !s.isVerified(info) {
		err = s.verify(f, info, func(r io.Reader) error { return index.Verify(r, s.id) })
	}
	if err != nil {
		_ = f.Close() // it was only read
		return err
	}
	s.x.shared.setFile(s, f)
	return nil
}

// load makes sure that the directory has an intact file. It downloads a missing or corrupt one once.
func (s *segment) load(ctx context.Context, ref Ref, fetch Fetch) error {
	info, err := os.Stat(s.x.Path(s.id))
	if err == nil && s.isVerified(info) {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err == nil && s.open() == nil {
		return nil
	}
	if err := fetch(ctx, ref); err != nil {
		return err
	}
	s.fileReplaced()
	return nil
}

// openOrReplace is open for a lookup. Concurrent lookups share the download of a bad file.
func (s *segment) openOrReplace() error {
	if s.users.Load() == 0 {
		return fmt.Errorf("index segment %s: %w", s.id.Short(), os.ErrClosed)
	}
	err := s.open()
	if err == nil {
		return nil
	}
	if err = s.replace(err); err == nil {
		err = s.open()
	}
	if err != nil {
		return s.lost(err)
	}
	return nil
}

// lost records that there is no intact file. The cause is not wrapped, because callers would take it for a finding about
// the chunk that they look for.
func (s *segment) lost(cause error) error {
	s.x.losses.Add(1)
	return fmt.Errorf("%w: %w: segment %s: %v", blobstore.ErrUnavailable, ErrUnavailable, s.id.Short(), cause)
}

func (s *segment) replace(cause error) error {
	x := s.x
	x.mu.Lock()
	defer x.mu.Unlock()
	if done := s.replacing; done != nil {
		x.mu.Unlock()
		<-done
		x.mu.Lock()
		return s.failure
	}
	if s.provisional {
		return cause
	}
	if s.failure != nil && time.Since(s.failed) < replacePause {
		return s.failure
	}

	done, ref := make(chan struct{}), s.ref
	s.replacing = done
	x.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), replaceTimeout)
	err := s.load(ctx, ref, x.fetch)
	cancel()
	x.mu.Lock()
	s.failure, s.failed = err, time.Now()
	s.replacing = nil
	close(done)
	return err
}
