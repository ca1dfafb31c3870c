package collect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"loggia/blobstore"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// listing compares the objects that the store lists with the live segments and packs.
type listing struct {
	*Run
	segments    map[repository.Object]bool // the live segments
	seen        int                        // live packs listed so far
	objects     listingSum
	newestEpoch uint64 // highest epoch of any listed key
}

// orphan is a listed object that nothing references.
type orphan struct {
	repository.Object
	size int64
}

func (o orphan) isPack() bool { return o.Kind == byte(pack.Data) || o.Kind == byte(pack.Nodes) }

func (o orphan) pack() index.Pack {
	return index.Pack{Kind: pack.Kind(o.Kind), Epoch: o.Epoch, ID: o.ID, Size: o.size}
}

func (r *Run) orphanObjects() (out []repository.Object) {
	for _, o := range r.orphans {
		out = append(out, o.Object)
	}
	return out
}

// A listing is rejected as unreliable if it contains less than listedShare of the live packs and omits more than
// fewMissing of them. Otherwise each omitted pack is checked with Stat.
const (
	listedShare = 0.99
	fewMissing  = 16
)

// list finds unreferenced objects, and verifies that the live packs exist with the expected size.
func (r *Run) list(ctx context.Context) error {
	l := &listing{Run: r, segments: make(map[repository.Object]bool)}
	for _, s := range r.last.Segments {
		l.segments[repository.Object{Kind: 'i', Epoch: s.Epoch, ID: s.ID}] = true
	}
	r.progress(Listing, 0, 0)
	if err := r.Repository.Store.List(ctx, r.Repository.Keys.Prefix(), "", l.object); err != nil {
		return stop(ErrListing, "%w", err)
	}
	reached, err := r.Reached(ctx)
	if err != nil {
		return fmt.Errorf("read the Raft index: %w", err)
	}
	if l.newestEpoch > reached {
		return stop(ErrForeign, "the store has keys of epoch %d, but the Raft log is only at %d", l.newestEpoch, reached)
	}
	if l.newestEpoch <= r.first.Index { // later objects are protected only in this run
		r.objects = &l.objects
	}
	missing := r.assigned.livePacks - l.seen
	if missing > fewMissing+len(r.last.Damaged) && float64(l.seen) < listedShare*float64(r.assigned.livePacks) {
		return stop(ErrListing, "%d of %d referenced packs are missing", missing, r.assigned.livePacks)
	}
	if missing > 0 {
		return l.statUnlisted(ctx)
	}
	return nil
}

func (l *listing) object(i blobstore.Info) error {
	l.progress(Listing, int(l.report.Objects), l.assigned.livePacks+len(l.assigned.dead))
	l.report.Objects++
	l.report.Bytes += i.Size
	l.objects.add(i)
	o, err := l.Repository.Keys.Parse(i.Key)
	if err != nil {
		l.report.Foreign++
		return nil
	}
	if l.first.Horizon == 0 || o.Epoch <= l.first.Horizon {
		l.newestEpoch = max(l.newestEpoch, o.Epoch)
	}
	switch o.Kind {
	case byte(pack.Data), byte(pack.Nodes):
		return l.pack(o, i)
	case 'i':
		if l.segments[o] {
			return nil
		}
	case 'v':
		if l.walker.roots[o.ID] {
			return nil
		}
	}
	l.addOrphan(o, i)
	return nil
}

// pack checks a listed pack. A pack in no segment is garbage from an ended lease, unless its epoch is protected.
func (l *listing) pack(o repository.Object, i blobstore.Info) error {
	packID := packKey(index.Pack{Kind: pack.Kind(o.Kind), Epoch: o.Epoch, ID: o.ID})
	v, known, err := l.assigned.packs.Get(packID)
	switch {
	case err != nil:
		return err
	case !known:
		if l.addOrphan(o, i) {
			l.report.Packs++
		}
		return nil
	case v&packLive == 0 || v&packSeen != 0:
		return nil
	case int64(v>>packShift) != i.Size && !slices.Contains(l.last.Damaged, o.ID):
		l.reportDamaged(orphan{o, int64(v >> packShift)}.pack())
		return stop(ErrLost, "%s has %d bytes, its segment says %d", i.Key, i.Size, v>>packShift)
	}
	l.seen++
	return l.assigned.packs.Add(packID, v|packSeen)
}

// addOrphan adds an unreferenced object to the garbage and returns true, unless its epoch is protected or the list is full.
func (l *listing) addOrphan(o repository.Object, i blobstore.Info) bool {
	if l.foreignWriter(o) && len(l.alien) < MaxKeys {
		l.alien = append(l.alien, orphan{o, i.Size})
	}
	if l.protected(o.Epoch) {
		return false
	}
	if len(l.orphans) == MaxKeys {
		l.report.More = true
		return false
	}
	l.orphans = append(l.orphans, orphan{o, i.Size})
	l.report.Garbage++
	l.report.GarbageBytes += i.Size
	return true
}

// foreignWriter reports whether an unreferenced object provably comes from a writer with another Raft log. Either this
// log granted no lease with its epoch, or it granted one that does not write such objects.
func (l *listing) foreignWriter(o repository.Object) bool {
	s := l.first
	if s.Leases == nil || o.Epoch <= s.LeasesSince || o.Epoch > s.Index {
		return false
	}
	collection, granted := s.Leases[o.Epoch]
	return !granted || collection && (o.Kind == 'u' || o.Kind == 'v')
}

// statUnlisted looks up the live packs that the listing omitted, because listings can lag.
func (l *listing) statUnlisted(ctx context.Context) error {
	one := func(p index.Pack, _ *pack.Directory) error {
		packID := packKey(p)
		v, _, err := l.assigned.packs.Get(packID)
		if err != nil || v&packLive == 0 || v&packSeen != 0 || l.damaged(p) {
			return err
		}
		key := l.Repository.Keys.Pack(p.Kind, p.Epoch, p.ID)
		info, err := l.Repository.Store.Stat(ctx, key)
		switch {
		case errors.Is(err, blobstore.ErrNotFound):
			l.reportDamaged(p)
			return stop(ErrLost, "%s is missing", key)
		case err != nil:
			return err
		case info.Size != p.Size:
			l.reportDamaged(p)
			return stop(ErrLost, "%s has %d bytes, its segment says %d", key, info.Size, p.Size)
		}
		return l.assigned.packs.Add(packID, v|packSeen)
	}
	if err := l.Writer.Packs(ctx, one); err != nil {
		return err
	}
	return l.view.Packs(func(_ int, p index.Pack, d *pack.Directory) error { return one(p, d) })
}
