package diskformat

import lru "github.com/hashicorp/golang-lru/v2"

// At most tableCache pages of up to tablePage bytes are cached, regardless of the size of the tables.
const (
	tablePage  = 64 << 10
	tableCache = 64
)

// pages reads an image's tables one page at a time. It is safe for concurrent use.
type pages struct {
	src   Source
	size  int64 // page size, a power of two; no entry spans two pages
	cache *cache[int64, []byte]
}

// newPages returns a reader with pages of size bytes. Table entries must be aligned to their length.
func newPages(src Source, size int64) *pages {
	return &pages{src: src, size: size, cache: newCache[int64, []byte](tableCache)}
}

// read reads a page; the last one of the file may be short.
func (p *pages) read(base int64) ([]byte, error) {
	left := p.src.Size() - base
	if base < 0 || left <= 0 {
		return nil, refuse(ErrTruncated, "table at %d: file has %d bytes", base, p.src.Size())
	}
	page := make([]byte, min(p.size, left))
	return page, readFull(p.src, page, base)
}

// pageView caches the page that one goroutine used last.
type pageView struct {
	base int64 // file offset
	page []byte
}

// at returns the n bytes of an entry at a file offset.
func (v *pageView) at(p *pages, off, n int64) ([]byte, error) {
	base := off &^ (p.size - 1)
	if v.page == nil || v.base != base {
		page, err := p.cache.get(base, func() ([]byte, error) { return p.read(base) })
		if err != nil {
			return nil, err
		}
		v.base = base
		v.page = page
	}
	if off-base+n > int64(len(v.page)) {
		return nil, refuse(ErrTruncated, "entry at %d: file has %d bytes", off, p.src.Size())
	}
	return v.page[off-base:][:n], nil
}

// cache is an LRU cache that is safe for concurrent use. Values are shared and must not be modified.
type cache[K comparable, V any] struct{ entries *lru.Cache[K, V] }

func newCache[K comparable, V any](limit int) *cache[K, V] {
	entries, _ := lru.New[K, V](max(limit, 1)) // fails only for a size below 1
	return &cache[K, V]{entries}
}

// get returns the value of key, and calls load on a miss. Concurrent misses each load. Errors are not cached.
func (c *cache[K, V]) get(key K, load func() (V, error)) (V, error) {
	if v, ok := c.entries.Get(key); ok {
		return v, nil
	}
	v, err := load()
	if err == nil {
		c.entries.Add(key, v)
	}
	return v, err
}
