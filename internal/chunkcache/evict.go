package chunkcache

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"loggia/internal/digest"
	"loggia/internal/filelock"
)

const (
	pinSuffix  = ".pins"
	digestSize = len(digest.Digest{})
	pinSize    = digestSize + 4
)

// lowWater is the size that eviction aims for, and the most that can be pinned. The margin keeps scans rare.
func (c *Cache) lowWater() int64 { return c.limit - c.limit/10 }

// Trim evicts the given bytes and 10% of the rest, as far as pins allow, to make room on the file system.
func (c *Cache) Trim(ctx context.Context, bytes int64) error {
	return c.locked(ctx, func(usage *os.File) error {
		used, err := c.evict(func(used int64) int64 { return (used - bytes) / 10 * 9 })
		if err != nil {
			return err
		}
		return writeUsage(usage, used)
	})
}

// evict removes unpinned chunks, oldest first, until at most the bytes remain that targetOf computes from the bytes in
// use. It returns the bytes in use afterwards.
func (c *Cache) evict(targetOf func(used int64) int64) (used int64, err error) {
	pinned, err := c.pinned()
	if err != nil {
		return 0, err
	}

	type candidate struct {
		id             digest.Digest
		size, lastUsed int64
	}
	var candidates []candidate
	err = filepath.WalkDir(filepath.Join(c.dir, "chunks"), func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return ignoreMissing(err)
		}
		id, err := digest.Parse(entry.Name())
		if err != nil {
			return nil // not a chunk
		}
		info, err := entry.Info()
		if err != nil {
			return ignoreMissing(err)
		}
		used += footprint(info.Size())
		if _, ok := pinned[id]; !ok {
			candidates = append(candidates, candidate{id, footprint(info.Size()), info.ModTime().UnixNano()})
		}
		return nil
	})

	target := targetOf(used)
	slices.SortFunc(candidates, func(a, b candidate) int { return cmp.Compare(a.lastUsed, b.lastUsed) })
	for _, victim := range candidates {
		if used > target && ignoreMissing(os.Remove(c.path(victim.id))) == nil {
			used -= victim.size
		}
	}
	return used, err
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Pin reserves space for chunks, given with their lengths, and protects them from eviction until the result is closed.
// It fails with ErrFull if they do not fit beside those that are already pinned.
func (c *Cache) Pin(ctx context.Context, chunks map[digest.Digest]uint32) (io.Closer, error) {
	var file *os.File
	err := c.locked(ctx, func(*os.File) error {
		all, err := c.pinned()
		if err != nil {
			return err
		}
		maps.Copy(all, chunks)
		var total int64
		for _, length := range all {
			total += footprint(int64(length))
		}
		if total > c.lowWater() {
			return fmt.Errorf("%w: the disks that it must keep need a size of at least %d MiB", ErrFull, (total+total/9)>>20+1)
		}

		var records []byte
		for id, length := range chunks {
			records = binary.BigEndian.AppendUint32(append(records, id[:]...), length)
		}
		if file, err = os.CreateTemp(filepath.Join(c.dir, "pins"), "*"+pinSuffix); err != nil {
			return err
		}
		if _, err = filelock.TryLock(file); err == nil { // uncontended: others open pins only as the writer
			_, err = file.Write(records)
		}
		if err != nil {
			file.Close()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return file, nil
}

// pinned returns the chunks that running processes have pinned.
func (c *Cache) pinned() (map[digest.Digest]uint32, error) {
	dir := filepath.Join(c.dir, "pins")
	all := map[digest.Digest]uint32{}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != pinSuffix {
			continue
		}
		records, err := readPins(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		for ; len(records) >= pinSize; records = records[pinSize:] {
			all[digest.Digest(records)] = binary.BigEndian.Uint32(records[digestSize:])
		}
	}
	return all, ignoreMissing(err)
}

// readPins reads a pin file, or removes it if its process has released it.
func readPins(path string) ([]byte, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	released, err := filelock.TryLock(f)
	f.Close()
	switch {
	case err != nil:
		return nil, err
	case released:
		return nil, os.Remove(path)
	}
	return os.ReadFile(path)
}
