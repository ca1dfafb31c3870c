package deltas

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"os"
	"sync"

	"loggia/internal/digest"
	"loggia/internal/hostfs"
)

// minEntrySpace is the least space that an entry takes in the file. It bounds the number of entries, and so the memory
// of the table: about 8 MiB for a cache of 1 GiB.
const minEntrySpace = 16 << 10

// cache keeps deltas and indexes in a temporary file of bounded size, and overwrites the oldest first.
// Entries are encrypted with a key that exists only in memory, because they may come from encrypted versions.
// Any failure is a miss.
type cache struct {
	file *os.File // nil: the cache is off
	size int64
	aead cipher.AEAD

	mu      sync.Mutex
	head    int64 // bytes allocated so far; modulo size, it is the next offset
	entries map[digest.Digest]extent
	order   []digest.Digest // oldest first
}

type extent struct {
	start  int64 // a value of head
	length int
}

func newCache(dir string, size int64) (*cache, error) {
	if size == 0 {
		return &cache{}, nil
	}
	key := make([]byte, 32)
	rand.Read(key)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	c := &cache{size: size, entries: map[digest.Digest]extent{}}
	if c.aead, err = cipher.NewGCMWithRandomNonce(block); err != nil {
		return nil, err
	}
	if c.file, err = hostfs.CreateUnlinked(dir, "deltas-"); err != nil {
		return nil, err
	}
	return c, nil
}

func (c *cache) close() error {
	if c.file == nil {
		return nil
	}
	return c.file.Close()
}

func (c *cache) has(key digest.Digest) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.entries[key]
	return ok
}

func (c *cache) get(key digest.Digest) (value []byte, ok bool) {
	c.mu.Lock()
	e, ok := c.entries[key]
	c.mu.Unlock()
	if !ok {
		return nil, false
	}
	sealed := make([]byte, e.length)
	if _, err := c.file.ReadAt(sealed, e.start%c.size); err != nil {
		return nil, false
	}
	value, err := c.aead.Open(sealed[:0], nil, sealed, key[:]) // fails if it was overwritten meanwhile
	return value, err == nil
}

func (c *cache) put(key digest.Digest, value []byte) { c.putUsing(nil, key, value) }

// putUsing is put that encrypts the value in buf, if that has room. buf may be value[:0].
func (c *cache) putUsing(buf []byte, key digest.Digest, value []byte) {
	if c.file == nil {
		return
	}
	sealed := c.aead.Seal(buf, nil, value, key[:])
	space := int64(max(len(sealed), minEntrySpace))
	if space > c.size {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.entries[key]; ok {
		return
	}
	if left := c.size - c.head%c.size; left < space {
		c.head += left
	}
	start := c.head
	c.head += space
	for len(c.order) > 0 && c.entries[c.order[0]].start < c.head-c.size {
		delete(c.entries, c.order[0])
		c.order = c.order[1:]
	}
	if _, err := c.file.WriteAt(sealed, start%c.size); err == nil {
		c.entries[key] = extent{start, len(sealed)}
		c.order = append(c.order, key)
	}
}

// clear drops all entries and frees their disk space.
func (c *cache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.file != nil {
		c.entries = map[digest.Digest]extent{}
		c.order = nil
		c.head = 0
		_ = c.file.Truncate(0)
	}
}
