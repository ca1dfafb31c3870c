package cataloger

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/blobstore/reserve"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/uncached"
	"loggia/node/data/catalog"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
)

// parallelRequests lets 10,000 entries reach a store with a latency of 50 ms within a minute.
const parallelRequests = 16

// errAhead means that the store has an entry from a later state than this node's.
var errAhead = errors.New("it was written from a newer cluster state than this node has")

// pass brings one store's catalog to one cluster state. It can be interrupted anywhere: an outdated entry goes only after
// its replacement was read back, and the head is written last.
type pass struct {
	view    *state.View
	storeID gallery.StoreID
	store   blobstore.Store
	keys    Keyring
	want    *desired
	have    map[catalog.Subject][]catalog.Key

	mu      sync.Mutex
	written []catalog.Key
	deleted map[catalog.Key]bool
	skipped error // of the first entry that could not be encoded, which holds up no other
}

// run returns the keys that the store has afterwards. listed are those that it has now.
func (p *pass) run(ctx context.Context, listed []catalog.Key) ([]catalog.Key, error) {
	ctx = reserve.WithFloorAccess(ctx) // entries are small, and a full store must still learn of a revocation
	position := positionOf(p.view)
	p.have = make(map[catalog.Subject][]catalog.Key, len(listed))
	p.deleted = map[catalog.Key]bool{}
	for _, k := range listed {
		if k.Compare(position) > 0 {
			return nil, errAhead
		}
		p.have[k.Subject] = append(p.have[k.Subject], k)
	}
	obsolete := p.obsolete(listed)
	outdated := p.outdated()
	empty := len(listed) == 0 && len(outdated) == 0
	current := len(obsolete) == 0 && len(outdated) == 0 && p.isCurrent(p.want.head, p.want.summary)
	if empty || current {
		return listed, nil
	}
	if err := p.checkOwner(ctx); err != nil {
		return nil, err
	}
	// Deletions need no space, so they come first. A store that refuses them must still get its new entries.
	deleteErr := each(ctx, obsolete, p.delete)
	writeErr := each(ctx, outdated, func(ctx context.Context, subject catalog.Subject) error {
		return p.write(ctx, subject, p.want.entries[subject])
	})
	if err := errors.Join(deleteErr, writeErr, p.skipped); err != nil {
		return nil, err
	}
	if err := p.write(ctx, p.want.head, p.want.summary); err != nil {
		return nil, err
	}
	remaining := slices.DeleteFunc(listed, func(k catalog.Key) bool { return p.deleted[k] })
	return append(remaining, p.written...), p.skipped
}

// checkOwner keeps a node from changing a store that another cluster or generation has taken over (C8).
func (p *pass) checkOwner(ctx context.Context) error {
	cluster := p.view.Cluster()
	return repository.CheckIdentity(ctx, p.store, repository.Identity{Cluster: string(cluster.ID),
		Generation: cluster.Generation, Region: string(p.view.Store(p.storeID).Region), Store: string(p.storeID)})
}

// obsolete returns the listed entries that describe something that the store no longer holds.
//
// A restored cluster does not know the versions that were published after its backup, but their data stays until
// garbage collection. While the catalog has such a version, all entries from before the restore stay too, because
// loggia rescue needs them to import the version. The exception is a version that came to this store after the backup,
// and that the cluster has revoked or deleted: its old entry would still offer it.
func (p *pass) obsolete(listed []catalog.Key) (obsolete []catalog.Key) {
	generation := p.view.Cluster().Generation
	unwanted := slices.DeleteFunc(slices.Clone(listed), func(k catalog.Key) bool {
		_, ok := p.want.entries[k.Subject]
		return ok || k.Subject == p.want.head
	})
	mayStay := func(k catalog.Key) bool { return k.Generation < generation && !p.want.withdrawn[k.Subject] }
	unknownVersions := slices.ContainsFunc(unwanted, func(k catalog.Key) bool { return k.Kind == catalog.KindVersion && mayStay(k) })
	return slices.DeleteFunc(unwanted, func(k catalog.Key) bool { return unknownVersions && mayStay(k) })
}

// outdated returns the subjects that need a write or a cleanup. Changed entries come before missing ones, since one of
// them may be a revocation.
func (p *pass) outdated() []catalog.Subject {
	var changed, missing []catalog.Subject
	for subject, w := range p.want.entries {
		switch {
		case len(p.have[subject]) == 0:
			missing = append(missing, subject)
		case !p.isCurrent(subject, w):
			changed = append(changed, subject)
		}
	}
	return append(changed, missing...)
}

func (p *pass) isCurrent(subject catalog.Subject, w wanted) bool {
	have := p.have[subject]
	return len(have) == 1 && have[0].Sum == w.sum && have[0].Generation == p.view.Cluster().Generation
}

// write stores an entry, reads it back, and then deletes the earlier ones of its subject.
func (p *pass) write(ctx context.Context, subject catalog.Subject, w wanted) error {
	key := catalog.Key{Subject: subject, Position: positionOf(p.view), Sum: w.sum}
	earlier := slices.DeleteFunc(slices.Clone(p.have[subject]), func(k catalog.Key) bool { return k == key })
	if len(earlier) == len(p.have[subject]) { // otherwise an interrupted pass has stored it
		object, err := p.encode(ctx, key, w)
		if err != nil {
			p.skip(err)
			return nil
		}
		if err := p.put(ctx, key, object); err != nil {
			return err
		}
	}
	if err := p.readBack(ctx, key); err != nil {
		return err
	}
	for _, k := range earlier {
		if err := p.delete(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// readBack deletes an entry that it finds damaged, which a listing would otherwise show as current.
func (p *pass) readBack(ctx context.Context, key catalog.Key) error {
	err := verify(uncached.Require(ctx), p.store, key)
	if isBad(err) {
		err = errors.Join(err, p.delete(ctx, key))
	}
	if err != nil {
		return fmt.Errorf("read back: %w", err)
	}
	return nil
}

func (p *pass) encode(ctx context.Context, key catalog.Key, w wanted) (object []byte, err error) {
	var dataKey *frame.Key
	if key.Sealed() {
		dataKey, err = p.keys.DataKey(ctx, key.Domain)
		if err != nil {
			return nil, err
		}
	}
	entry := w.entry(p.view)
	entry.Time = p.view.Meta().Time
	object, err = catalog.Encode(key, entry, dataKey)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", key, err)
	}
	return object, nil
}

func (p *pass) skip(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.skipped == nil {
		p.skipped = err
	}
}

func (p *pass) put(ctx context.Context, key catalog.Key, object []byte) error {
	if err := p.store.Put(ctx, key.String(), object); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.written = append(p.written, key)
	return nil
}

func (p *pass) delete(ctx context.Context, key catalog.Key) error {
	if err := p.store.Delete(ctx, key.String()); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.deleted[key] = true
	return nil
}

// verify reads an object and checks its checksum.
func verify(ctx context.Context, s blobstore.Store, key catalog.Key) error {
	object, err := catalog.Fetch(ctx, s, key)
	if err == nil {
		_, err = catalog.Verify(key, object)
	}
	return err
}

// each calls do for several items at once, until one call fails.
func each[T any](parent context.Context, items []T, do func(context.Context, T) error) error {
	g, ctx := errgroup.WithContext(parent)
	g.SetLimit(parallelRequests)
	for _, item := range items {
		if ctx.Err() != nil {
			break
		}
		g.Go(func() error { return do(ctx, item) })
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return parent.Err()
}

// Retire deletes the entries of the versions that a store no longer holds. Garbage collection calls it before it deletes
// data of a repository, so that no entry outlives its data (D14). It needs neither space nor a data key.
func Retire(ctx context.Context, v *state.View, repo gallery.RepositoryKey, s blobstore.Store) error {
	cluster := v.Cluster()
	if cluster.Version < feature.StoreCatalogs {
		return nil
	}
	want := derive(v, repo.Store)
	if want == nil {
		return nil
	}
	listed, err := catalog.List(ctx, s, catalog.KindPrefix(cluster.ID, catalog.KindVersion))
	if err != nil {
		return err
	}
	position := positionOf(v)
	obsolete := slices.DeleteFunc(listed, func(k catalog.Key) bool {
		_, held := want.entries[k.Subject]
		unknownElsewhere := k.Generation < cluster.Generation && k.Domain != repo.Domain
		return held || unknownElsewhere || k.Compare(position) > 0
	})
	return each(ctx, obsolete, func(ctx context.Context, k catalog.Key) error { return s.Delete(ctx, k.String()) })
}
