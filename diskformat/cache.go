package diskformat

import lru "github.com/hashicorp/golang-lru/v2"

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
