package cataloger

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"loggia/blobstore"
	"loggia/blobstore/reserve"
	"loggia/internal/uncached"
	"loggia/node/data/catalog"
	"loggia/node/history"
	"loggia/transfer/frame"
	"loggia/transfer/repository"
)

// parallelRequests lets 10,000 entries reach a store with a latency of 50 ms within a minute.
const parallelRequests = 16

// pass updates one store's catalog to match one cluster state. It can safely be interrupted at any point: an outdated
// entry is deleted only after its replacement has been read back, and the head is written after the entries that it covers.
type pass struct {
	reading
	*verdict
	have map[catalog.Subject][]catalog.Key // the entries of this generation

	mu      sync.Mutex
	written []catalog.Key
	deleted map[catalog.Key]bool
	skipped error // the first encoding error; the other entries are still written, but the head is not
}

// run returns the keys that the store has afterwards.
func (p *pass) run(ctx context.Context) ([]catalog.Key, error) {
	ctx = reserve.WithFloorAccess(ctx) // entries are small, and a full store must still learn of a revocation
	position := positionOf(p.view)
	p.have = make(map[catalog.Subject][]catalog.Key, len(p.listed))
	p.deleted = map[catalog.Key]bool{}
	for _, k := range p.listed {
		if k.Compare(position) > 0 {
			return nil, history.ErrBehind
		}
		if k.Generation == position.Generation {
			p.have[k.Subject] = append(p.have[k.Subject], k)
		}
	}

	head := p.wantedHead()
	obsolete, replaced := p.surplus()
	outdated := p.outdated()
	headCurrent := p.isCurrent(p.want.head, head) && sameHead(p.head, head.head)
	empty := len(p.listed) == 0 && len(outdated) == 0
	if empty || len(obsolete)+len(replaced)+len(outdated) == 0 && headCurrent {
		return p.listed, nil
	}
	if err := p.checkOwner(ctx); err != nil {
		return nil, err
	}

	// Deletions need no space, so they come first. A store that refuses them must still get its new entries.
	deleteErr := p.deleteInOrder(ctx, obsolete)
	writeErr := each(ctx, outdated, func(ctx context.Context, subject catalog.Subject) error {
		return p.write(ctx, subject, p.want.entries[subject])
	})
	if err := errors.Join(deleteErr, writeErr, p.skipped); err != nil {
		_ = p.restamp(ctx) // it fails for the same reason if the store is at fault
		return nil, err
	}
	if !headCurrent {
		if err := p.write(ctx, p.want.head, head); err != nil || p.skipped != nil {
			return nil, errors.Join(err, p.skipped)
		}
	}
	if err := p.deleteInOrder(ctx, replaced); err != nil {
		return nil, err
	}

	gone := func(k catalog.Key) bool {
		return p.deleted[k] || k.Kind == catalog.KindHead && slices.Contains(p.written, k)
	}
	return append(slices.DeleteFunc(slices.Clone(p.listed), gone), p.written...), nil
}

// wantedHead returns the head to write: the derived head, plus the facts about the last recovery that the store must keep.
func (p *pass) wantedHead() wanted {
	w := p.want.summary
	head := *w.head
	head.Recovery = p.recovery
	w.head = &head
	return w
}

// sameHead compares the encodings of two heads, because equal times can differ in memory.
func sameHead(a, b *catalog.Head) bool {
	first, firstErr := json.Marshal(a)
	second, secondErr := json.Marshal(b)
	return firstErr == nil && secondErr == nil && bytes.Equal(first, second)
}

// checkOwner keeps a node from changing a store that another cluster or generation has taken over (C8).
func (p *pass) checkOwner(ctx context.Context) error {
	cluster := p.view.Cluster()
	return repository.CheckIdentity(ctx, p.store, repository.Identity{
		Cluster:    string(cluster.ID),
		Generation: cluster.Generation,
		Region:     string(p.view.Store(p.storeID).Region),
		Store:      string(p.storeID),
	})
}

// surplus returns the entries to delete. The obsolete entries describe something that the store no longer holds. The
// replaced entries belong to earlier generations, and are deleted only after this generation's entries and head have
// been read back.
func (p *pass) surplus() (obsolete, replaced []catalog.Key) {
	generation := p.view.Cluster().Generation
	// The dropped versions can be derived only from the unchanged catalog of the earlier generation, so that catalog
	// must stay until a new head lists them.
	untouchable := p.recovery != nil && len(p.recovery.Dropped) > 0 && p.headKey.Generation < generation
	for _, k := range p.listed {
		_, described := p.want.entries[k.Subject]
		_, kept := p.keep[k]
		described = described || k.Subject == p.want.head
		switch {
		case kept, described && k.Generation == generation:
		case described, untouchable && len(p.have[k.Subject]) == 0:
			replaced = append(replaced, k)
		default:
			obsolete = append(obsolete, k)
		}
	}
	return obsolete, replaced
}

// deleteInOrder deletes the heads of earlier generations first. Otherwise a reader could mistake a partly deleted
// catalog for one from which versions were dropped. It deletes this generation's entries last; see splitByGeneration.
func (p *pass) deleteInOrder(ctx context.Context, keys []catalog.Key) error {
	earlier, current := splitByGeneration(keys, p.view.Cluster().Generation)
	heads := slices.DeleteFunc(slices.Clone(earlier), func(k catalog.Key) bool { return k.Kind != catalog.KindHead })
	others := slices.DeleteFunc(earlier, func(k catalog.Key) bool { return k.Kind == catalog.KindHead })
	for _, some := range [][]catalog.Key{heads, others, current} {
		if err := each(ctx, some, p.delete); err != nil {
			return err
		}
	}
	return nil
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
	return len(have) == 1 && have[0].Sum == w.sum
}

// write stores an entry, reads it back, and then deletes this generation's earlier ones of its subject.
func (p *pass) write(ctx context.Context, subject catalog.Subject, w wanted) error {
	key := catalog.Key{Subject: subject, Position: positionOf(p.view), Sum: w.sum}
	earlier := slices.DeleteFunc(slices.Clone(p.have[subject]), func(k catalog.Key) bool { return k == key })
	stored := len(earlier) < len(p.have[subject]) // by an interrupted pass
	// A head's sum does not cover all of its content, so the stored one may differ.
	if !stored || subject == p.want.head {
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

// readBack verifies an entry that was just written. It deletes the entry if it is damaged, because the next listing
// would otherwise show it as current.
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
		dataKey, err = p.dataKeys.DataKey(ctx, key.Domain)
		if err != nil {
			return nil, err
		}
	}
	entry := w.entry(p.view)
	entry.Time = p.view.Meta().Time
	entry.Recovered = p.view.Cluster().Recovered
	if key.Kind == catalog.KindHead && p.history != nil {
		entry.History = p.history.Stamp(p.view)
	}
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
