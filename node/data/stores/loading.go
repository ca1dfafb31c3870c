package stores

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"loggia/blobstore"
	"loggia/gallery"
	"loggia/transfer/repository"
)

const (
	// largeIndex is how many bytes of segments a node must have left to load before its readers stop waiting for them.
	largeIndex = 128 << 20
	// loadWait is how long after the start of a load its readers wait in any case.
	loadWait = 2 * time.Second
	// progressAge is how long a measurement of the progress is reused. It looks at every segment file.
	progressAge = time.Second
)

// ErrIndexLoading means that this node is still loading a repository's index. It matches blobstore.ErrUnavailable.
var ErrIndexLoading = fmt.Errorf("%w until its index is loaded", blobstore.ErrUnavailable)

// load opens a view for readers. It continues when they have given up.
type load struct {
	began time.Time
	done  chan struct{}
	err   error // valid after done
}

// opening measures the progress of a view that is being opened.
type opening struct {
	view  repository.PendingView
	total int64 // bytes of its segments

	mu       sync.Mutex
	measured time.Time
	progress loadProgress
}

// loadProgress counts bytes of segments.
type loadProgress struct{ total, download, read int64 }

func (p loadProgress) String() string {
	if p.download > 0 {
		return fmt.Sprintf("has fetched %d of %d MiB of the index", (p.total-p.download)>>20, p.total>>20)
	}
	return fmt.Sprintf("has sorted %d of %d MiB of the index", (p.total-p.read)>>20, p.total>>20)
}

func indexSize(row *gallery.Repository) (sum int64) {
	for _, s := range row.Segments {
		sum += s.Size
	}
	return sum
}

// track makes the progress of a view visible until done is called. The caller must hold r.openLock.
func (c *RepositoryCache) track(r *repo, row *gallery.Repository, view repository.PendingView) (done func()) {
	set := func(o *opening) {
		c.mu.Lock()
		defer c.mu.Unlock()
		r.opening = o
	}
	if total := indexSize(row); total > largeIndex {
		set(&opening{view: view, total: total})
	}
	return func() { set(nil) }
}

// progress reports whether much of a repository's index is still being loaded.
func (c *RepositoryCache) progress(r *repo) (p loadProgress, loading bool) {
	c.mu.Lock()
	o := r.opening
	c.mu.Unlock()
	if o == nil {
		return p, false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.measured) >= progressAge {
		o.progress.total = o.total
		o.progress.download, o.progress.read = o.view.Backlog()
		o.measured = time.Now()
	}
	return o.progress, max(o.progress.download, o.progress.read) > largeIndex
}

// OpenForReading is like Open for a caller that may get its data elsewhere. While much of the index is left to load, it
// fails with ErrIndexLoading, and the load continues in the background.
func (c *RepositoryCache) OpenForReading(ctx context.Context, row *gallery.Repository) (*OpenView, error) {
	r, err := c.repo(row.Key)
	if err != nil {
		return nil, err
	}
	if l := c.borrow(r, row.Segments); l != nil {
		return l.excludeDamage(row), nil
	}
	if indexSize(row) > largeIndex {
		if err := c.awaitLoad(ctx, r, c.startLoad(r, row)); err != nil {
			return nil, err
		}
	}
	return c.Open(ctx, row)
}

func (c *RepositoryCache) startLoad(r *repo, row *gallery.Repository) *load {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.load != nil {
		return r.load
	}
	l := &load{began: time.Now(), done: make(chan struct{}), err: c.background.Err()}
	if l.err != nil {
		close(l.done)
		return l
	}
	r.load = l
	c.loads.Go(func() {
		defer close(l.done)
		view, err := c.Open(c.background, row)
		if err == nil {
			view.Release()
		}
		l.err = err
		c.mu.Lock()
		defer c.mu.Unlock()
		r.load = nil
	})
	return l
}

func (c *RepositoryCache) awaitLoad(ctx context.Context, r *repo, l *load) error {
	for wait := time.Until(l.began.Add(loadWait)); ; wait = progressAge {
		select {
		case <-l.done:
			return l.err
		case <-ctx.Done():
			return fmt.Errorf("wait for the index of repository %s slot %d: %w", r.key.Store, r.key.Slot, ctx.Err())
		case <-time.After(wait):
		}
		if p, loading := c.progress(r); loading {
			message := fmt.Sprintf("the node %s; try again later", p)
			return &gallery.Error{Kind: gallery.ErrUnavailable, Message: message, Err: ErrIndexLoading}
		}
	}
}

// AwaitIndex waits until the load that OpenForReading has started ends, or ctx does.
func (c *RepositoryCache) AwaitIndex(ctx context.Context, k gallery.RepositoryKey) {
	var done chan struct{}
	c.mu.Lock()
	if r := c.repos[k]; r != nil && r.load != nil {
		done = r.load.done
	}
	c.mu.Unlock()
	if done == nil {
		return
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// IsIndexError reports whether a read has failed because of this node's copy of the index, and not because of the store.
func IsIndexError(err error) bool {
	return errors.Is(err, ErrIndexLoading) || errors.Is(err, repository.ErrIndexSpace) || errors.Is(err, repository.ErrIndexUnavailable)
}
