package stores

import (
	"context"
	"fmt"
	"slices"

	"loggia/gallery"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

// maxUnused limits the views that stay open without a user. Each keeps its repository's lookup table and small segments
// in memory, and can be reopened from local files in milliseconds.
const maxUnused = 16

// shared is a reference-counted view. Without users, it is closed when a newer view replaces it or when it drops out of
// the maxUnused most recently used.
type shared struct {
	view     *repository.View
	repo     *repo
	segments []gallery.Segment
	users    int
}

func (s *shared) close() { _ = s.view.Close() } // the files are read-only

// serves reports whether the view may be used for these segments.
func (s *shared) serves(segments []gallery.Segment) bool {
	if len(segments) != len(s.segments) || s.view.Stale() {
		return false
	}
	return len(segments) == 0 || &segments[0] == &s.segments[0] || slices.Equal(segments, s.segments) // rows are immutable
}

// OpenView is a view of a repository's index that stays open until Release.
type OpenView struct {
	// View is for readers. It uses a pack that is known to be damaged only for chunks that no other pack has.
	*repository.View
	// Sound is for writers. It hides the chunks that only damaged packs have, so that they are written again. It is
	// empty while the repository needs reindexing, or has more damage than its row can list. Otherwise it equals View.
	Sound *repository.View

	c *RepositoryCache
	s *shared
}

// excludeDamage adjusts View and Sound if packs are damaged or the repository needs reindexing.
func (l *OpenView) excludeDamage(row *gallery.Repository) *OpenView {
	suspects, partial := row.Suspects()
	if len(suspects) > 0 {
		bad := func(p index.Pack) bool { return slices.Contains(suspects, p.ID) }
		l.View, l.Sound = l.View.Avoiding(bad), l.View.Without(bad)
	}
	if row.Unsure || partial {
		l.Sound = l.View.Without(func(index.Pack) bool { return true })
	}
	return l
}

// Open returns a view with exactly the live segments of row. Views are shared, so a caller may wait for another one to
// finish opening it, until ctx ends.
func (c *RepositoryCache) Open(ctx context.Context, row *gallery.Repository) (*OpenView, error) {
	r, err := c.repo(row.Key)
	if err != nil {
		return nil, err
	}
	if l := c.borrow(r, row.Segments); l != nil {
		return l.excludeDamage(row), nil
	}
	select {
	case r.openLock <- struct{}{}:
		defer func() { <-r.openLock }()
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the index of repository %s slot %d: %w", row.Key.Store, row.Key.Slot, ctx.Err())
	}
	if l := c.borrow(r, row.Segments); l != nil {
		return l.excludeDamage(row), nil
	}
	pending := r.Prepare(Refs(row.Segments))
	defer c.track(r, row, pending)()
	v, err := pending.Open(ctx)
	if err != nil {
		return nil, fmt.Errorf("repository %s slot %d: %w", row.Key.Store, row.Key.Slot, err)
	}
	return c.lend(r, &shared{view: v, segments: row.Segments, repo: r}).excludeDamage(row), nil
}

// lend replaces a repository's view with a new one and returns it open.
func (c *RepositoryCache) lend(r *repo, s *shared) *OpenView {
	c.mu.Lock()
	defer c.unlock()
	if r.view != nil && r.view.users == 0 {
		c.drop(r)
	}
	r.view = s
	s.users++
	return &OpenView{s.view, s.view, c, s}
}

func (c *RepositoryCache) borrow(r *repo, segments []gallery.Segment) *OpenView {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.view == nil || !r.view.serves(segments) {
		return nil
	}
	if r.view.users == 0 {
		c.unused = without(c.unused, r)
	}
	r.view.users++
	return &OpenView{r.view.view, r.view.view, c, r.view}
}

// Release ends the lease. Call it once.
func (l *OpenView) Release() {
	c := l.c
	s := l.s
	c.mu.Lock()
	defer c.unlock()
	s.users--
	if s.users > 0 {
		return
	}
	if s.repo.view != s {
		c.retired = append(c.retired, s)
		return
	}
	c.unused = append(c.unused, s.repo)
	if len(c.unused) > maxUnused {
		c.drop(c.unused[0])
	}
}

// drop retires a repository's view, which must have no users. c.mu is held, and must be released with unlock.
func (c *RepositoryCache) drop(r *repo) {
	c.unused = without(c.unused, r)
	c.retired = append(c.retired, r.view)
	r.view = nil
}

// unlock releases c.mu, and then closes the retired views. Closing the last view of a repository waits for the goroutine
// that writes its lookup table.
func (c *RepositoryCache) unlock() {
	retired := c.retired
	c.retired = nil
	c.mu.Unlock()
	for _, s := range retired {
		s.close()
	}
}

func without(list []*repo, r *repo) []*repo {
	at := slices.Index(list, r)
	return slices.Delete(list, at, at+1)
}
