// Package chunkcache is a size-bounded, content-addressed cache on disk that several processes can share.
//
//	chunks/AB/DIGEST   one chunk; its modification time is its last use
//	pins/*.pins        chunks that must not be evicted while a process locks the file
//	usage              an upper bound of the bytes in use; its lock serializes writers
//
// Nothing is synced, because every read verifies the digest.
package chunkcache

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"loggia/internal/digest"
	"loggia/internal/filelock"
)

// Errors of the cache.
var (
	ErrCorrupt = errors.New("corrupt chunk in the cache")
	ErrFull    = errors.New("the cache is full")
)

const (
	blockSize     = 4096
	touchInterval = time.Minute // resolution of the last use
	fullBackoff   = time.Minute // pause after an eviction scan that could not free enough space
	lockTimeout   = time.Minute
)

// Chunk is data with its SHA-256.
type Chunk struct {
	ID    digest.Digest
	Data  []byte
	Scope string // see Ref
}

// Ref returns the reference with which Get finds the chunk.
func (c Chunk) Ref() Ref { return Ref{ID: c.ID, Length: len(c.Data), Scope: c.Scope} }

// Cache is safe for concurrent use.
type Cache struct {
	dir   string
	limit int64

	writing   sync.Mutex
	fullUntil time.Time
}

// Open creates the cache directory if necessary, and shrinks its content to limit bytes as far as pins allow.
func Open(ctx context.Context, dir string, limit int64) (*Cache, error) {
	for _, sub := range []string{"chunks", "pins"} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o700); err != nil {
			return nil, err
		}
	}
	c := At(dir, limit)
	if err := c.Put(ctx, nil); err != nil && !errors.Is(err, ErrFull) {
		return nil, err
	}
	return c, nil
}

// At is Open without touching the disk. The first Put creates or shrinks the directory.
func At(dir string, limit int64) *Cache { return &Cache{dir: dir, limit: limit} }

// Discard deletes the chunks of a cache that is no longer used. It leaves other files in dir alone.
func Discard(dir string) error {
	return errors.Join(os.RemoveAll(filepath.Join(dir, "chunks")), ignoreMissing(os.Remove(filepath.Join(dir, "usage"))))
}

// footprint estimates the disk space of a file.
func footprint(length int64) int64 { return (length + blockSize - 1) / blockSize * blockSize }

func (c *Cache) path(id digest.Digest) string {
	name := id.String()
	return filepath.Join(c.dir, "chunks", name[:2], name)
}

// Has reports whether a chunk is present, without verifying it.
func (c *Cache) Has(id digest.Digest) bool {
	_, err := os.Lstat(c.path(id))
	return err == nil
}

// Ref names a chunk and gives its length in bytes.
type Ref struct {
	ID     digest.Digest
	Length int
	// Scope separates owners who must not learn of each other's chunks from a hit. Has and Pin know only the empty scope.
	Scope string
}

// name returns the digest that names the chunk's file.
func (r Ref) name() digest.Digest {
	if r.Scope == "" {
		return r.ID
	}
	return digest.Of(append(r.ID[:], r.Scope...))
}

// Get returns the verified bytes of each chunk, or nil for a chunk that is absent, unreadable or corrupt. The error
// lists the unreadable and corrupt chunks, and the other results are valid despite it. A corrupt chunk is removed.
func (c *Cache) Get(refs []Ref) ([][]byte, error) {
	var failures []error
	chunks := make([][]byte, len(refs))
	var found [][]byte
	for i, ref := range refs {
		var err error
		if chunks[i], err = c.read(ref); err == nil {
			found = append(found, chunks[i])
		} else if !errors.Is(err, fs.ErrNotExist) {
			failures = append(failures, err)
		}
	}

	sums := make([]digest.Digest, len(found))
	digest.Sums(sums, found)
	for i, ref := range refs {
		if chunks[i] == nil {
			continue
		}
		if sums[0] != ref.ID {
			chunks[i] = nil
			failures = append(failures, c.removeCorrupt(ref.name()))
		}
		sums = sums[1:]
	}
	return chunks, errors.Join(failures...)
}

// Load is Get for one chunk of which only the greatest possible length is known.
func (c *Cache) Load(id digest.Digest, maxLength int64) ([]byte, error) {
	info, err := os.Stat(c.path(id))
	if err != nil {
		return nil, ignoreMissing(err)
	}
	chunks, err := c.Get([]Ref{{ID: id, Length: int(min(info.Size(), maxLength))}})
	return chunks[0], err
}

// Touch records a use of a chunk, and reports whether it is present.
func (c *Cache) Touch(id digest.Digest) bool {
	now := time.Now()
	return os.Chtimes(c.path(id), now, now) == nil
}

// read returns a chunk's unverified bytes, and records its use.
func (c *Cache) read(ref Ref) ([]byte, error) {
	f, err := os.Open(c.path(ref.name()))
	if err != nil {
		return nil, err
	}
	data := make([]byte, ref.Length)
	_, err = io.ReadFull(f, data)
	info, statErr := f.Stat()
	f.Close()
	if err != nil {
		return nil, c.removeCorrupt(ref.name())
	}
	if now := time.Now(); statErr == nil && now.Sub(info.ModTime()) > touchInterval {
		_ = os.Chtimes(f.Name(), now, now) // affects only the eviction order
	}
	return data, nil
}

// removeCorrupt removes a chunk and returns ErrCorrupt.
func (c *Cache) removeCorrupt(id digest.Digest) error {
	return errors.Join(fmt.Errorf("%w: %s", ErrCorrupt, c.path(id)), os.Remove(c.path(id)))
}

// locked runs fn as the only writer among all processes.
func (c *Cache) locked(ctx context.Context, fn func(usage *os.File) error) error {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	c.writing.Lock()
	defer c.writing.Unlock()
	if err := os.MkdirAll(filepath.Join(c.dir, "pins"), 0o700); err != nil { // a user may have deleted the cache directory
		return err
	}
	usage, err := filelock.Acquire(ctx, filepath.Join(c.dir, "usage"))
	if err != nil {
		return err
	}
	defer usage.Close()
	return fn(usage)
}

// Put stores chunks, evicting the least recently used ones if necessary.
func (c *Cache) Put(ctx context.Context, chunks []Chunk) error {
	return c.locked(ctx, func(usage *os.File) error {
		absent := map[digest.Digest][]byte{}
		needed := int64(0)
		for _, chunk := range chunks {
			if name := chunk.Ref().name(); absent[name] == nil && !c.Has(name) {
				absent[name] = chunk.Data
				needed += footprint(int64(len(chunk.Data)))
			}
		}
		if err := c.reserve(usage, needed); err != nil {
			return err
		}
		for id, data := range absent {
			if err := c.write(id, data); err != nil {
				return err
			}
		}
		return nil
	})
}

// reserve adds the needed bytes to the usage file, and first evicts chunks if they would not fit. It runs before the
// chunks are written, so a crash can only overstate the usage. The next eviction scan corrects the count.
func (c *Cache) reserve(usage *os.File, needed int64) error {
	used, valid := readUsage(usage)
	if !valid || used > c.limit-needed {
		var err error
		if time.Now().Before(c.fullUntil) {
			return ErrFull
		}
		if used, err = c.evict(func(int64) int64 { return min(c.lowWater(), c.limit-needed) }); err != nil {
			return err
		}
		if used > c.limit-needed {
			c.fullUntil = time.Now().Add(fullBackoff)
			return ErrFull
		}
	}
	return writeUsage(usage, used+needed)
}

// Used returns an upper bound of the bytes in use, or 0 if the count is lost. It does not wait for writers.
func (c *Cache) Used() int64 {
	usage, err := os.Open(filepath.Join(c.dir, "usage"))
	if err != nil {
		return 0
	}
	defer usage.Close()
	used, _ := readUsage(usage)
	return used
}

func readUsage(usage *os.File) (used int64, valid bool) {
	var record [2]int64 // the count and its complement
	if err := binary.Read(usage, binary.BigEndian, &record); err != nil || record[0] != ^record[1] || record[0] < 0 {
		return 0, false
	}
	return record[0], true
}

func writeUsage(usage *os.File, used int64) error {
	return binary.Write(io.NewOffsetWriter(usage, 0), binary.BigEndian, [2]int64{used, ^used})
}

func (c *Cache) write(id digest.Digest, data []byte) error {
	temporary, path := filepath.Join(c.dir, "chunk.tmp"), c.path(id)
	if err := os.WriteFile(temporary, data, 0o600); err != nil {
		return err
	}
	if err := os.Rename(temporary, path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}
