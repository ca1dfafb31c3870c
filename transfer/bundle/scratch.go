package bundle

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/idset"
)

const (
	cacheBytes  = 32 << 20
	concurrency = 4 // limit on concurrent compression and decompression
)

// Scratch is the temporary storage of any number of Sources and Readers. It holds about 50 MiB in memory, and the rest
// in unlinked files. It is safe for concurrent use.
type Scratch struct {
	dir     string
	file    *os.File
	size    atomic.Int64
	ids     *idset.Set
	decoder *codec.Decoder

	mu     sync.Mutex
	cache  *simplelru.LRU[cacheKey, cacheEntry]
	cached int // total size of the cache entries, in bytes
}

// NewScratch creates its files in dir, or in the system's temporary directory if dir is empty.
func NewScratch(dir string) (_ *Scratch, err error) {
	s := &Scratch{dir: dir}
	if s.cache, err = simplelru.NewLRU(math.MaxInt, func(_ cacheKey, e cacheEntry) { s.cached -= e.bytes }); err != nil {
		return nil, err
	}
	if s.decoder, err = codec.NewDecoder(concurrency); err != nil {
		return nil, err
	}
	if s.file, err = hostfs.CreateUnlinked(dir, ".bundle-"); err != nil {
		s.decoder.Close()
		return nil, err
	}
	s.ids = idset.New(dir, 0)
	return s, nil
}

// Close frees the storage. Nothing that uses it may be running.
func (s *Scratch) Close() error {
	s.decoder.Close()
	return errors.Join(s.ids.Close(), s.file.Close())
}

// append stores b in the file and returns its offset.
func (s *Scratch) append(b []byte) (int64, error) {
	offset := s.size.Add(int64(len(b))) - int64(len(b))
	if _, err := s.file.WriteAt(b, offset); err != nil {
		return 0, fmt.Errorf("write a temporary file: %w", err)
	}
	return offset, nil
}

// table maps ids to offsets. All tables of a Scratch share one idset, and so one memory limit.
type table struct {
	ids  *idset.Set
	mask uint64 // random, so that ids in a bundle cannot address another table's entries
}

func (s *Scratch) newTable() table { return table{s.ids, rand.Uint64()} }

func (t table) key(id chunk.ID) chunk.ID {
	binary.LittleEndian.PutUint64(id[:], binary.LittleEndian.Uint64(id[:])^t.mask)
	return id
}

// add records an id's offset unless the id already has one, and reports whether the id was new.
func (t table) add(id chunk.ID, offset int64) (bool, error) {
	return t.ids.AddNew(t.key(id), uint64(offset))
}

func (t table) get(id chunk.ID) (offset int64, ok bool, err error) {
	value, ok, err := t.ids.Get(t.key(id))
	return int64(value), ok, err
}

// refTable maps chunks to offsets. It finds a chunk only if both its id and its length match.
type refTable struct{ table table }

func (s *Scratch) newRefTable() refTable { return refTable{s.newTable()} }

// key mixes the length into the id. The factor is odd, so that different lengths give different keys, and random, so
// that a wrong id in a bundle cannot cancel out a wrong length.
func (t refTable) key(ref chunk.Ref) chunk.ID {
	factor := t.table.mask | 1
	word := ref.ID[8:16]
	binary.LittleEndian.PutUint64(word, binary.LittleEndian.Uint64(word)^uint64(ref.Length)*factor)
	return ref.ID
}

func (t refTable) add(ref chunk.Ref, offset int64) (bool, error) {
	return t.table.add(t.key(ref), offset)
}

func (t refTable) get(ref chunk.Ref) (offset int64, ok bool, err error) {
	return t.table.get(t.key(ref))
}

type cacheKey struct {
	owner    any
	position int64
}

type cacheEntry struct {
	value any
	bytes int
}

// cached returns the value for a key, from the cache or else from load, which also returns its size in bytes.
func cached[T any](s *Scratch, key cacheKey, load func() (T, int, error)) (T, error) {
	const entryOverhead = 512
	s.mu.Lock()
	e, ok := s.cache.Get(key)
	s.mu.Unlock()
	if ok {
		return e.value.(T), nil
	}
	value, bytes, err := load()
	if err != nil {
		return value, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.cache.Contains(key) {
		s.cache.Add(key, cacheEntry{value, bytes + entryOverhead})
		s.cached += bytes + entryOverhead
	}
	for s.cached > cacheBytes {
		s.cache.RemoveOldest()
	}
	return value, nil
}

func readFullAt(r io.ReaderAt, b []byte, offset int64) error {
	if n, err := r.ReadAt(b, offset); n < len(b) {
		if errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		}
		return err
	}
	return nil
}
