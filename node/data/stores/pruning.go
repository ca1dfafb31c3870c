package stores

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/node/raftclient"
	"loggia/transfer/repository"
)

const (
	// pruneInterval is how often a node looks for repositories whose segments have changed.
	pruneInterval = 15 * time.Second
	// repruneInterval is how often it prunes the others, whose files may have been in use.
	repruneInterval = 5 * time.Minute
	// refreshTimeout limits the opening of a view that nobody waits for.
	refreshTimeout = time.Minute
)

// Pruner removes the segments that are no longer live from a node's cache.
type Pruner struct {
	Repos *RepositoryCache
	State raftclient.State
	Reads raftclient.ReadBarrier
	Log   *slog.Logger

	last map[gallery.RepositoryKey]pruned
}

type pruned struct {
	segments []gallery.Segment
	time     time.Time
}

// Run prunes until ctx ends.
func (p *Pruner) Run(ctx context.Context) error {
	current := false // a state from before the restart may lack segments and whole stores
	for backoff.Sleep(ctx, pruneInterval) == nil {
		if !current {
			_, _, err := p.Reads.Barrier(ctx, raftclient.Strong)
			current = err == nil
		}
		if current {
			p.pruneAll(ctx)
		}
	}
	return nil
}

func (p *Pruner) pruneAll(ctx context.Context) {
	next := map[gallery.RepositoryKey]pruned{}
	for _, k := range p.Repos.cached() {
		v := p.State.View()
		segments := v.Repository(k).Segments
		if last, ok := p.last[k]; ok && time.Since(last.time) < repruneInterval && slices.Equal(last.segments, segments) {
			next[k] = last
			continue
		}
		if v.Store(k.Store) != nil && !p.Repos.Has(k.Store) {
			continue
		}
		if err := p.Repos.prune(ctx, v, k); err != nil && !errors.Is(err, fs.ErrNotExist) {
			p.Log.Warn("could not prune the index cache", "store", k.Store, "slot", k.Slot, "error", err)
		}
		next[k] = pruned{segments, time.Now()}
	}
	p.last = next
}

func (c *RepositoryCache) directory(k gallery.RepositoryKey) string {
	return filepath.Join(c.o.Cache, string(k.Store), string(k.Domain), strconv.Itoa(k.Slot))
}

// cached returns the repositories that have a directory in the cache. It ignores anything that a node would not have put
// there.
func (c *RepositoryCache) cached() (keys []gallery.RepositoryKey) {
	for _, store := range subdirectories(c.o.Cache) {
		if !gallery.ValidID(store) {
			continue
		}
		for _, domain := range subdirectories(filepath.Join(c.o.Cache, store)) {
			for _, name := range subdirectories(filepath.Join(c.o.Cache, store, domain)) {
				slot, _ := strconv.Atoi(name)
				if _, err := repository.NewKeys(domain, slot); err == nil && name == strconv.Itoa(slot) {
					keys = append(keys, gallery.RepositoryKey{Store: gallery.StoreID(store), Domain: gallery.Domain(domain), Slot: slot})
				}
			}
		}
	}
	return keys
}

func subdirectories(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // an unreadable directory cannot be pruned either
	for _, e := range entries {
		if e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names
}

func (c *RepositoryCache) prune(ctx context.Context, v *state.View, k gallery.RepositoryKey) error {
	if v.Store(k.Store) == nil {
		dir := c.directory(k)
		err := repository.RemoveCache(dir)
		_ = os.Remove(filepath.Dir(dir)) // both fail while another repository is left
		_ = os.Remove(filepath.Dir(filepath.Dir(dir)))
		return err
	}
	row := v.Repository(k)
	if row.Unsure { // a reindex may make segments live again
		return nil
	}
	r, err := c.repo(k)
	if err != nil {
		return err
	}
	c.refresh(ctx, r, row)
	return r.Prune(Refs(row.Segments))
}

// refresh replaces an outdated view that has no users, because it keeps its segments from being pruned. If the cache has
// the live segments, it opens a view of those, so the lookup table covers them before anybody waits for that.
func (c *RepositoryCache) refresh(ctx context.Context, r *repo, row *gallery.Repository) {
	outdated := func() bool { return r.view != nil && r.view.users == 0 && !r.view.serves(row.Segments) }
	c.mu.Lock()
	replace := outdated()
	c.mu.Unlock()
	if !replace {
		return
	}

	pending := r.Prepare(Refs(row.Segments))
	defer pending.Discard()
	if download, _ := pending.Backlog(); download == 0 {
		ctx, cancel := context.WithTimeout(ctx, refreshTimeout)
		defer cancel()
		if view, err := c.Open(ctx, row); err == nil {
			view.Release()
		}
	}
	c.mu.Lock()
	defer c.unlock()
	if outdated() {
		c.drop(r)
	}
}
