package stores

import (
	"context"
	"maps"
	"slices"

	"loggia/gallery"
)

// A full index cache and an index that is still loading are temporary faults of one node. That node leaves its work to a
// neighbor that has the same store and no such fault. Without one, it tries the work itself and reports what happens.

// minIndexRoom is how much room an index cache needs for the segment of a small disk.
const minIndexRoom = 48 << 10

// Neighbors knows the other nodes. member.Roster implements it.
type Neighbors interface {
	// CanSubstitute reports whether a node is another one than this, is reachable, and advertises no impairment.
	CanSubstitute(gallery.NodeID) bool
}

// IndexImpaired reports whether this node's index cache is full, or much of an index is left to load.
func (c *RepositoryCache) IndexImpaired() bool {
	if room, known := c.indexes.Room(c.o.Cache); known && room < minIndexRoom {
		return true
	}
	return slices.ContainsFunc(c.open(), func(r *repo) bool {
		_, loading := c.progress(r)
		return loading || r.IndexSpaceErr() != nil
	})
}

// Loading reports whether much of a repository's index is left to load.
func (c *RepositoryCache) Loading(k gallery.RepositoryKey) (loading bool) {
	if r, err := c.repo(k); err == nil {
		_, loading = c.progress(r)
	}
	return loading
}

// CanSubstitute reports whether another node is able to take work.
func (c *RepositoryCache) CanSubstitute(node gallery.NodeID) bool {
	return c.o.Neighbors != nil && c.o.Neighbors.CanSubstitute(node)
}

// neighbors returns the other nodes that serve a store and are able to take work.
func (c *RepositoryCache) neighbors(id gallery.StoreID) []gallery.NodeID {
	if c.o.Neighbors == nil {
		return nil
	}
	store := c.o.State.View().Store(id)
	if store == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(store.Nodes), func(n gallery.NodeID) bool { return !c.CanSubstitute(n) })
}

// Substitute returns the node to which this one leaves the work on a store, or "" if it should do that work itself.
func (c *RepositoryCache) Substitute(store gallery.StoreID) gallery.NodeID {
	if able := c.neighbors(store); len(able) > 0 && c.IndexImpaired() {
		return able[0]
	}
	return ""
}

// LeavesToSubstitute reports whether a job has failed only because of this node's index, and another node will repeat it.
// The job must then record no failure, which would delay that node too.
func (c *RepositoryCache) LeavesToSubstitute(store gallery.StoreID, err error) bool {
	return IsIndexError(err) && c.Substitute(store) != ""
}

// SubstituteForAll is like Substitute for work that needs all of this node's stores.
func (c *RepositoryCache) SubstituteForAll() gallery.NodeID {
	c.mu.Lock()
	own := slices.Sorted(maps.Keys(c.stores))
	c.mu.Unlock()
	served := map[gallery.NodeID]int{}
	for _, store := range own {
		for _, node := range c.neighbors(store) {
			served[node]++
			if served[node] == len(own) && c.IndexImpaired() {
				return node
			}
		}
	}
	return ""
}

// SubstituteForDisk is like Substitute before a disk of that size is written. It first finds out whether the cache has
// room for the disk, and starts to load a large index.
func (c *RepositoryCache) SubstituteForDisk(ctx context.Context, k gallery.RepositoryKey, size int64) gallery.NodeID {
	if len(c.neighbors(k.Store)) == 0 {
		return ""
	}
	row := c.o.State.View().Repository(k)
	if r, err := c.repo(k); err == nil && r.CheckIndexSpace(size) == nil && indexSize(row) > largeIndex {
		ctx, cancel := context.WithTimeout(ctx, loadWait)
		defer cancel()
		_ = c.awaitLoad(ctx, r, c.startLoad(r, row)) // IndexImpaired sees a fault of this node, and the transfer any other
	}
	return c.Substitute(k.Store)
}
