package stores

import (
	"context"
	"io"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/digest"
	"loggia/transfer/repository"
)

// maxFindings limits the objects that a DamageQueue remembers. The scrub cycle finds any others.
const maxFindings = 4096

// retestPause is the pause between two tests of objects whose reads have failed.
const retestPause = time.Second

// finding is a corrupt or missing object of a repository.
type finding struct {
	repository gallery.RepositoryKey
	epoch      uint64
	id         digest.Digest
}

// readObserver reports the failed reads of one repository, whatever their purpose. Many callers merely work around them,
// as the sender of a delta does.
type readObserver struct {
	cache *RepositoryCache
	key   gallery.RepositoryKey
}

// failedRead is a read that may have failed because of the object or because of the store.
type failedRead struct {
	finding
	cache  *RepositoryCache
	key    string
	offset int64
}

// ReadFailed implements repository.ReadObserver.
func (o readObserver) ReadFailed(key string, offset int64, err error) {
	q := o.cache.o.Damage
	repo, gone := o.cache.Repository(o.key)
	if q == nil || gone != nil {
		return
	}
	object, invalid := repo.Keys.Parse(key)
	f := finding{o.key, object.Epoch, object.ID}
	switch {
	case invalid != nil:
	case repository.Unreadable(err):
		q.note(f)
	default:
		select {
		case q.failedReads <- failedRead{f, o.cache, key, offset}:
		default:
		}
	}
}

// retest repeats failed reads until ctx ends, and notes the objects that stay unreadable in a store that works.
func (q *DamageQueue) retest(ctx context.Context) {
	for {
		select {
		case read := <-q.failedReads:
			if read.blamesObject(ctx) {
				q.note(read.finding)
			}
			_ = backoff.Sleep(ctx, retestPause)
		case <-ctx.Done():
			return
		}
	}
}

func (r failedRead) blamesObject(ctx context.Context) bool {
	repo, err := r.cache.Repository(r.repository)
	if err != nil || r.cache.Down(r.repository.Store) != nil {
		return false
	}
	body, err := repo.Store.Get(ctx, r.key, r.offset, -1)
	if err == nil {
		_, err = io.Copy(io.Discard, body)
		_ = body.Close() // it was only read
	}
	return repo.ObjectFault(ctx, err)
}

// note ignores a finding that was reported within damageRepeatInterval, because a reader with an old index meets a bad
// pack again after its repair.
func (q *DamageQueue) note(f finding) {
	q.mu.Lock()
	defer q.mu.Unlock()
	reported, known := q.findings[f]
	if known && (reported.IsZero() || q.clock.Now().Sub(reported) < damageRepeatInterval) {
		return
	}
	if known || len(q.findings) < maxFindings {
		q.findings[f] = time.Time{}
	}
	q.wake.Poke()
}

// takeFindings turns findings into reports. It holds back those about an unfinished transfer, whose packs no scrub would
// see yet, and returns whether there are any.
func (q *DamageQueue) takeFindings() (heldBack bool) {
	v := q.state.View()
	now := q.clock.Now()
	ready := map[gallery.RepositoryKey][]digest.Digest{}
	q.mu.Lock()
	for f, reported := range q.findings {
		switch {
		case !reported.IsZero():
			if now.Sub(reported) >= damageRepeatInterval {
				delete(q.findings, f)
			}
		case unfinished(v, f):
			heldBack = true
		default:
			q.findings[f] = now
			ready[f.repository] = append(ready[f.repository], f.id)
		}
	}
	q.mu.Unlock()
	for k, ids := range ready {
		q.add(damaged{repository: k}, ids)
	}
	return heldBack
}

// unfinished reports whether an object belongs to a replication that is running.
func unfinished(v *state.View, f finding) bool {
	return slices.ContainsFunc(v.ClaimedReplicas(), func(r *gallery.Replica) bool {
		return r.Repository() == f.repository && slices.Contains(r.Epochs(), f.epoch)
	})
}
