package pages

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"loggia/diskformat"
	"loggia/gallery"
)

// reservedSpace stays free on the file system, which usually also holds the Raft log.
const reservedSpace = 1 << 30

// sparseFile is the file of one upload.
type sparseFile struct {
	path string
	size int64
}

// update opens or creates the file, changes it and makes the change durable.
func (s sparseFile) update(change func(*os.File) error) (err error) {
	dir := filepath.Dir(s.path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(s.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err == nil && info.Size() != s.size { // the size is set last, so it shows that the name is durable
		if err = errors.Join(syncDir(dir), syncDir(filepath.Dir(dir))); err == nil {
			err = f.Truncate(s.size)
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(change(f), f.Sync())
}

// extents implements sas.Extents with the file's allocated blocks.
func (s sparseFile) extents(offset, length int64, add func(offset, length int64) error) error {
	if info, err := os.Stat(s.path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() != s.size {
		return nil // nothing was written yet
	}
	blob, err := diskformat.OpenBlob(s.path)
	if err != nil {
		return err
	}
	defer blob.Close()
	for limit := offset + length; offset < limit; {
		start, end, err := blob.NextData(offset)
		if err != nil || start >= limit {
			return err
		}
		if err := add(start, min(end, limit)-start); err != nil {
			return err
		}
		offset = end
	}
	return nil
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func allZero(b []byte) bool { return len(b) == 0 || b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1]) }

func (s *Store) writePages(f *os.File, offset int64, pages []byte) error {
	if allZero(pages) {
		return clearPages(context.Background(), f, offset, int64(len(pages)))
	}
	space, err := s.Space.Available(s.Dir)
	if err != nil {
		return err
	}
	if space.Free < reservedSpace {
		return &gallery.Error{
			Kind: gallery.ErrUnavailable,
			Message: "the node has less than 1 GiB free for uploaded pages; " +
				"ask an operator to free space, or use loggia upload",
		}
	}
	defer s.Space.MakeRoom(s.Dir, int64(len(pages)))()
	_, err = f.WriteAt(pages, offset)
	return err
}

// clearPages overwrites the data in a range with zeros. Holes stay holes.
func clearPages(ctx context.Context, f *os.File, offset, length int64) error {
	extents, err := diskformat.OpenBlob(f.Name())
	if err != nil {
		return err
	}
	defer extents.Close()
	buf := make([]byte, 64<<10)
	for limit := offset + length; offset < limit; {
		start, end, err := extents.NextData(offset)
		if err != nil {
			return err
		}
		for offset, end = start, min(end, limit); offset < end; {
			block := buf[:min(end-offset, int64(len(buf)))]
			if _, err = f.ReadAt(block, offset); err == nil && !allZero(block) {
				clear(block)
				_, err = f.WriteAt(block, offset)
			}
			if err = errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			offset += int64(len(block))
		}
	}
	return nil
}
