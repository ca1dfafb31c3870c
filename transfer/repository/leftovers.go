package repository

import (
	"context"
	"maps"
	"sync"
	"time"

	"loggia/blobstore/monitor"
	"loggia/internal/uncached"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

// leftoverMemory is how long after a resumption the next one trusts the data packs that it has verified. Without that,
// a large transfer over a link that often breaks would spend its time reading, and a timeout could end every attempt.
const leftoverMemory = time.Hour

// leftovers remembers which data packs of unfinished transfers this process has found intact.
type leftovers struct {
	mu     sync.Mutex
	intact map[index.Pack]time.Time // when a resumption last relied on the pack
}

func (l *leftovers) has(p index.Pack) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.intact[p]
	return ok
}

func (l *leftovers) add(p index.Pack) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.intact == nil {
		l.intact = map[index.Pack]time.Time{}
	}
	l.intact[p] = time.Now()
}

func (l *leftovers) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.intact, func(_ index.Pack, used time.Time) bool { return time.Since(used) > leftoverMemory })
}

// verifyLeftover verifies the frames of a pack that an interrupted transfer has written. It always reads a pack of nodes,
// because a corrupt one would fail the commit of every attempt.
func (r *Repository) verifyLeftover(ctx context.Context, p index.Pack, dir *pack.Directory) error {
	if p.Kind == pack.Nodes || !r.local.leftovers.has(p) {
		if err := r.verifyListed(ctx, p, dir); err != nil {
			return err
		}
	}
	r.local.leftovers.add(p)
	return nil
}

// Resume verifies the packs in the Writer's segments as Adopt would, for a transfer that continues with the same Writer.
// After ErrDamaged or ErrMissing, a new Writer must adopt the intact ones.
func (w *Writer) Resume(ctx context.Context) error {
	w.repo.local.leftovers.expire()
	ctx = monitor.Optional(ctx)
	return w.Packs(ctx, func(p index.Pack, _ *pack.Directory) error {
		dir, err := w.repo.ReadDirectory(uncached.Require(ctx), p)
		if err != nil {
			return err
		}
		return w.repo.verifyLeftover(ctx, p, dir)
	})
}
