// Package tally counts what each of several owners, such as tenants, currently holds.
package tally

import "sync"

// Counts has a count for each owner, and forgets those at 0. The zero value is ready, and is safe for concurrent use.
type Counts struct {
	mu     sync.Mutex
	counts map[string]int64
}

// Add changes an owner's count and returns it.
func (c *Counts) Add(owner string, n int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.add(owner, n)
}

func (c *Counts) add(owner string, n int64) int64 {
	if c.counts == nil {
		c.counts = map[string]int64{}
	}
	c.counts[owner] += n
	if c.counts[owner] == 0 {
		delete(c.counts, owner)
	}
	return c.counts[owner]
}

// Of returns an owner's count.
func (c *Counts) Of(owner string) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts[owner]
}

// Owners returns the number of owners that have a count, but at least 1, so that it can divide a budget.
func (c *Counts) Owners() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(1, int64(len(c.counts)))
}

// AddWithin adds as much of want as keeps the owner's count within limit, but at least 1. It returns what it has added.
func (c *Counts) AddWithin(owner string, want, limit int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := max(1, min(want, limit-c.counts[owner]))
	c.add(owner, n)
	return n
}
