package chunkcache

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"loggia/internal/digest"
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
		if !pinned.has(id) {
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
