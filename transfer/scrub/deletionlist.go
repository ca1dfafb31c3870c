package scrub

import (
	"context"
	"errors"
	"strings"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/collect"
	"loggia/transfer/repository"
)

// List locates the deletion list of a pending garbage collection.
type List struct {
	Claim uint64
	ID    digest.Digest
	Keys  string // the list itself, separated by spaces, if it is not in the store
	Epoch uint64 // the log index of its commit, or 0 if that is unknown
}

// Marked tells which objects a pending garbage collection is going to delete. The zero value has none.
type Marked struct {
	// Unreadable is set if the list is missing or corrupt. It may return before the sweep, so it does not count as empty.
	Unreadable error

	keys  repository.Keys
	list  collect.List
	epoch uint64
}

// Read reads the list, which may be nil. It fails only if the store does.
func (l *List) Read(ctx context.Context, r *repository.Repository) (m Marked, err error) {
	m.keys = r.Keys
	switch {
	case l == nil:
	case l.Keys != "":
		m.list = collect.NewList(strings.Fields(l.Keys))
	default:
		m.list, err = collect.ReadList(ctx, r, l.Claim, l.ID)
	}
	if errors.Is(err, collect.ErrList) {
		return Marked{Unreadable: err, keys: r.Keys, epoch: l.Epoch}, nil
	}
	return m, err
}

// MayHave reports whether an object outside the index must count as marked. With an unreadable list, all of them do,
// except those of later leases. A restored cluster meets many of those if the sweep has ended after its backup.
func (m Marked) MayHave(key string) bool {
	return m.Unreadable != nil && !m.predates(key) || m.has(key)
}

func (m Marked) predates(key string) bool {
	object, err := m.keys.Parse(key)
	return err == nil && m.epoch > 0 && object.Epoch > m.epoch
}

// has reports whether an object is known to be marked. That suffices for one in the index, because a sweep refuses a
// stored list that names it.
func (m Marked) has(key string) bool {
	return m.list.Contains(strings.TrimPrefix(key, m.keys.Prefix()))
}

// loadDeletionList reads the list of a pending garbage collection, if there is one, and reports it if it is unreadable.
func (c *scrubber) loadDeletionList(ctx context.Context) (err error) {
	c.marked, err = c.List.Read(ctx, c.Repository)
	if c.marked.Unreadable == nil {
		return err
	}
	f := Finding{
		Kind:   Damaged,
		Key:    c.Repository.Keys.Condemned(c.List.Claim, c.List.ID),
		Detail: "needed by a pending garbage collection: " + c.marked.Unreadable.Error(),
	}
	if errors.Is(c.marked.Unreadable, blobstore.ErrNotFound) {
		f.Kind = Lost
	}
	return c.Found(f)
}
