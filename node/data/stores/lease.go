package stores

import (
	"context"
	"fmt"
	"slices"

	"loggia/gallery"
	"loggia/transfer/index"
	"loggia/transfer/repository"
)

// maxUnused is how many views stay open that nobody has: each holds tables of its index in memory, up to 768 KiB for a segment, and is made anew from
// local files in milliseconds.
const maxUnused = 16

// shared is a view that several borrow. When nobody has it, it is closed if a newer one took its place, and otherwise once more than maxUnused
// were used since.
type shared struct {
	view  *repository.View
	repo  *repo
	ids   string // of its segments, in order
	users int
}

func (s *shared) close() { _ = s.view.Close() } // files that were only read

// Lease is a borrowed view; Release gives it back.
type Lease struct {
	// View is for who reads: it finds in packs that the region's check knows to be damaged only what no other pack has.
	*repository.View
	// Sound is for who adds to the repository: what only damaged packs have is not there, so it comes anew, and after a recovery nothing is until the store was looked through.
	// It is View where nothing is doubted.
	Sound *repository.View

	d *Depot
	s *shared
}

// doubt makes a difference between the lease's views if something is damaged, or nobody knows what is there.
func (l *Lease) doubt(row *gallery.Repository) *Lease {
	if last := row.Checked; last != nil && len(last.Damaged) > 0 {
		bad := func(p index.Pack) bool { return slices.Contains(last.Damaged, p.ID) }
		l.View, l.Sound = l.View.Avoiding(bad), l.View.Without(bad)
	}
	if row.Unsure {
		l.Sound = l.View.Without(func(index.Pack) bool { return true })
	}
	return l
}

// Open lends a view of the repository with exactly the live segments of row. Views are shared; who needs one that another is opening waits for it, until
// ctx ends.
func (d *Depot) Open(ctx context.Context, row *gallery.Repository) (*Lease, error) {
	r, err := d.repo(row.Key)
	if err != nil {
		return nil, err
	}
	ids := names(row.Segments)
	if l := d.borrow(r, ids); l != nil {
		return l.doubt(row), nil
	}
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the index of repository %s slot %d: %w", row.Key.Store, row.Key.Slot, ctx.Err())
	}
	if l := d.borrow(r, ids); l != nil {
		return l.doubt(row), nil
	}
	v, err := r.Open(ctx, Refs(row.Segments))
	if err != nil {
		return nil, fmt.Errorf("repository %s slot %d: %w", row.Key.Store, row.Key.Slot, err)
	}
	return d.lend(r, &shared{view: v, ids: ids, repo: r}).doubt(row), nil
}

// lend puts a new view in the place of the one that a repository had, and lends it.
func (d *Depot) lend(r *repo, s *shared) *Lease {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r.view != nil && r.view.users == 0 {
		d.drop(r)
	}
	r.view = s
	s.users++
	return &Lease{s.view, s.view, d, s}
}

func (d *Depot) borrow(r *repo, ids string) *Lease {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r.view == nil || r.view.ids != ids {
		return nil
	}
	if r.view.users == 0 {
		d.unused = without(d.unused, r)
	}
	r.view.users++
	return &Lease{r.view.view, r.view.view, d, r.view}
}

// Release gives the view back. Call it once.
func (l *Lease) Release() {
	d, s := l.d, l.s
	d.mu.Lock()
	defer d.mu.Unlock()
	if s.users--; s.users > 0 {
		return
	}
	if s.repo.view != s {
		s.close()
		return
	}
	d.unused = append(d.unused, s.repo)
	if len(d.unused) > maxUnused {
		d.drop(d.unused[0])
	}
}

// drop closes the view of a repository, which nobody has. d.mu is held.
func (d *Depot) drop(r *repo) {
	d.unused = without(d.unused, r)
	r.view.close()
	r.view = nil
}

func without(list []*repo, r *repo) []*repo {
	at := slices.Index(list, r)
	return slices.Delete(list, at, at+1)
}
