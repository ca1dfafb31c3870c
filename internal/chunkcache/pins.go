package chunkcache

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"loggia/internal/digest"
	"loggia/internal/filelock"
	"loggia/internal/hostfs"
)

// A pin file is a list of records, each with the id and the length of a chunk. Its process holds a lock on it.
const (
	pinSuffix  = ".pins"
	digestSize = len(digest.Digest{})
	pinSize    = digestSize + 4
)

// pinSet has 8 bytes for each pinned chunk, in ascending order: 48 bits of its id, and the number of its blocks. If two
// ids share those bits, a chunk stays that need not, or the total lacks one chunk.
type pinSet []uint64

const blockCountMask = 1<<16 - 1

func pinPrefix(id []byte) uint64 { return binary.BigEndian.Uint64(id) &^ blockCountMask }

func (s pinSet) has(id digest.Digest) bool {
	prefix := pinPrefix(id[:])
	i, _ := slices.BinarySearch(s, prefix)
	return i < len(s) && s[i]&^blockCountMask == prefix
}

// footprint returns the disk space of the chunks.
func (s pinSet) footprint() (total int64) {
	for _, pin := range s {
		total += int64(pin&blockCountMask) * blockSize
	}
	return total
}

// Pin reserves space for the chunks that list passes to add, and protects them from eviction until the result is closed.
// A chunk may be added repeatedly. Pin fails with ErrFull if they do not fit beside those that are already pinned.
func (c *Cache) Pin(ctx context.Context, list func(add func(id digest.Digest, length uint32)) error) (io.Closer, error) {
	// list may wait for the network, so the records are collected before the cache is locked.
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return nil, err
	}
	records, err := hostfs.CreateUnlinked(c.dir, ".pins-")
	if err != nil {
		return nil, err
	}
	defer records.Close()
	w := bufio.NewWriterSize(records, 64<<10)
	err = list(func(id digest.Digest, length uint32) {
		_, _ = w.Write(binary.BigEndian.AppendUint32(append(w.AvailableBuffer(), id[:]...), length)) // Flush reports an error
	})
	if err := errors.Join(err, w.Flush()); err != nil {
		return nil, err
	}

	var file *os.File
	err = c.locked(ctx, func(*os.File) error {
		all, err := c.pinned(records)
		if err != nil {
			return err
		}
		if total := all.footprint(); total > c.lowWater() {
			return fmt.Errorf("%w: the disks that it must keep need a size of at least %d MiB", ErrFull, (total+total/9)>>20+1)
		}
		file, err = c.createPinFile(records)
		return err
	})
	if err != nil {
		return nil, err
	}
	return file, nil
}

// createPinFile returns a locked copy of records. The caller must be the cache's writer.
func (c *Cache) createPinFile(records *os.File) (*os.File, error) {
	if _, err := records.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	file, err := os.CreateTemp(filepath.Join(c.dir, "pins"), "*"+pinSuffix)
	if err != nil {
		return nil, err
	}
	if _, err = filelock.TryLock(file); err == nil { // uncontended: others open pins only as the writer
		_, err = io.Copy(file, records)
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// pinned returns the chunks that running processes have pinned, and those in further files of records.
func (c *Cache) pinned(files ...*os.File) (pinSet, error) {
	dir := filepath.Join(c.dir, "pins")
	entries, err := os.ReadDir(dir)
	if ignoreMissing(err) != nil {
		return nil, err
	}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != pinSuffix {
			continue
		}
		f, err := openPins(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		if f != nil {
			defer f.Close()
			files = append(files, f)
		}
	}
	return readPins(files)
}

// openPins opens a pin file. If its process has released it, openPins removes it and returns nil.
func openPins(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	released, err := filelock.TryLock(f)
	if err == nil && !released {
		return f, nil
	}
	f.Close()
	if err != nil {
		return nil, err
	}
	return nil, os.Remove(path)
}

func readPins(files []*os.File) (pinSet, error) {
	var parts []io.Reader
	var count int64
	for _, f := range files {
		info, err := f.Stat()
		if err != nil {
			return nil, err
		}
		records := info.Size() / int64(pinSize)
		parts = append(parts, io.NewSectionReader(f, 0, records*int64(pinSize)))
		count += records
	}

	in := bufio.NewReaderSize(io.MultiReader(parts...), 64<<10)
	set := make(pinSet, count)
	var record [pinSize]byte
	for i := range set {
		if _, err := io.ReadFull(in, record[:]); err != nil {
			return nil, fmt.Errorf("read pins: %w", err)
		}
		blocks := footprint(int64(binary.BigEndian.Uint32(record[digestSize:]))) / blockSize
		set[i] = pinPrefix(record[:]) | uint64(min(blocks, blockCountMask))
	}
	slices.Sort(set)
	return slices.Compact(set), nil
}
