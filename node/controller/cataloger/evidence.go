package cataloger

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/catalog"
	"loggia/transfer/frame"
)

// evidence remembers what a node has read of one store's catalog: the newest head, and the entries that earlier
// generations of the cluster have written. An object never changes under its key, so each is read once.
type evidence struct {
	busy chan struct{} // guards the other fields; a channel, so that waiting for it can be canceled

	generation uint64
	headKey    catalog.Key
	head       *catalog.Entry // nil if that object is unreadable
	// recovery is what the catalog held when this generation first saw it. It is nil until a head has been read.
	recovery *catalog.Recovery
	records  map[catalog.Key]record
}

func newEvidence() *evidence { return &evidence{busy: make(chan struct{}, 1)} }

// record is an earlier generation's entry. Except for a data key, it has the content only if the entry is later.
type record struct {
	key catalog.Key
	// later is true if the entry was written from a cluster state that the recovered state does not include, or if that
	// cannot be ruled out. Comments in this package call such an entry a "later entry".
	later  bool
	writer catalog.Writer
	fault  error // why a later entry cannot be read
	// changed is when the settings were last written. For an entry that does not say so, it is an upper bound.
	changed time.Time

	version    *catalog.Version
	gallery    *catalog.Gallery
	definition *catalog.Definition
	dataKey    *catalog.DataKey
}

// reading holds the inputs for examining one store's catalog: a view of the cluster state, the catalog that this state
// requires, and the keys that the store has listed.
type reading struct {
	view    *state.View
	storeID gallery.StoreID
	store   blobstore.Store
	keys    Keyring
	history History
	want    *desired
	listed  []catalog.Key
}

// examine compares the entries of earlier generations with the cluster state. It changes nothing in the store.
func (e *evidence) examine(ctx context.Context, r reading) (*verdict, error) {
	select {
	case e.busy <- struct{}{}:
		defer func() { <-e.busy }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	cluster := r.view.Cluster()
	if e.generation != cluster.Generation {
		e.generation = cluster.Generation
		e.recovery = nil
		e.records = nil
	}
	if err := e.readHead(ctx, r); err != nil {
		return nil, err
	}
	out := &verdict{headKey: e.headKey, keep: map[catalog.Key]bool{}, dataKeys: &dataKeys{reading: r}}
	if e.head != nil {
		out.head = e.head.Head
	}
	if cluster.Recovered.IsZero() {
		return out, nil
	}

	if e.recovery == nil && e.head != nil {
		e.recovery = e.summarize(r)
	}
	out.recovery = &catalog.Recovery{}
	if e.recovery != nil {
		*out.recovery = *e.recovery
	}
	out.recovery.Time = cluster.Recovered.UTC()
	out.recovery.Ancestors = ancestorsOf(cluster)
	if slices.Contains(cluster.Dismissed, r.storeID) {
		out.recovery.Dropped = nil
	}

	records, err := e.readEarlier(ctx, r, out)
	if err != nil {
		return nil, err
	}
	newJudge(r, out).decide(ctx, records)
	if len(out.republished) > 0 { // the next pass deletes the entries that show it
		republished := func(id catalog.Hash) bool { return slices.Contains(out.republished, id) }
		e.recovery.Dropped = slices.DeleteFunc(slices.Clone(e.recovery.Dropped), republished)
	}
	return out, nil
}

// readHead reads the newest head, unless it is the one that was read last.
func (e *evidence) readHead(ctx context.Context, r reading) error {
	var newest catalog.Key
	for _, k := range r.listed {
		if k.Subject == r.want.head && k.Generation <= e.generation && k.Compare(newest.Position) > 0 {
			newest = k
		}
	}
	if newest == e.headKey && e.head != nil {
		return nil
	}
	e.headKey = newest
	e.head = nil
	if newest == (catalog.Key{}) {
		return nil
	}
	entry, err := read(ctx, r.store, newest, nil)
	if isUnreadable(err) {
		return nil
	}
	if err == nil {
		e.head = &entry
	}
	return err
}

// forgetHead makes the next examination read the head again, because a pass may have replaced it under the same key.
func (e *evidence) forgetHead() {
	e.busy <- struct{}{}
	e.head = nil
	<-e.busy
}

// summarize returns the facts about the earlier generations' catalog that are still needed after that catalog has been
// removed. If the current generation wrote the newest head, the facts are recorded in that head. Otherwise the earlier
// catalog is still untouched, and summarize derives them from it.
func (e *evidence) summarize(r reading) *catalog.Recovery {
	var out catalog.Recovery
	if recorded := e.head.Head.Recovery; recorded != nil {
		out = *recorded
	}
	if e.headKey.Generation == e.generation {
		return &out
	}
	out.Inherited = e.headKey.Generation
	out.Included = includedUntil(out, r)
	e.noteFork(&out, r)
	out.Regions = nil
	for _, region := range r.view.Regions() {
		out.Regions = append(out.Regions, region.Name)
	}

	// Look for dropped versions only if the head is newer than the recovered state. A head with the same time as that
	// state may be slightly older, and lack the newest version for that reason.
	cluster := r.view.Cluster()
	later, certain := laterByLineage(withForks(cluster, &out), e.headKey)
	if !later && (certain || !e.head.Time.After(cluster.Recovered)) {
		return &out
	}
	out.Last = e.headKey.Position
	out.Ancestors = ancestorsOf(cluster)

	earlier, _ := splitByGeneration(r.listed, e.generation)
	present := catalog.Newest(earlier)
	complete := catalog.Covers(e.headKey, present)
	writer := catalog.WriterOf(e.headKey, *e.head)
	dropped := slices.Clone(out.Dropped)
	for subject, w := range r.want.entries {
		if _, listed := present[subject]; listed || w.version == nil {
			continue
		}
		if since, held := heldAtRecovery(r.view, w.version, r.storeID); held && !sinceFork(&out, writer, since) {
			dropped = append(dropped, subject.ID)
			out.Incomplete = out.Incomplete || !complete || !out.KnownTo(writer, since)
		}
	}
	out.Dropped = dropped[:min(len(dropped), catalog.MaxDropped)]
	return &out
}

// includedUntil returns Recovery.Included after the cluster's last recovery. A backup that is older than those restored
// before lowers the times.
func includedUntil(before catalog.Recovery, r reading) map[uint64]time.Time {
	cluster := r.view.Cluster()
	included := map[uint64]time.Time{}
	for _, k := range r.listed {
		until, recorded := before.Included[k.Generation]
		switch {
		case k.Generation >= cluster.Generation:
		case k.Generation >= before.Inherited, recorded && cluster.Recovered.Before(until):
			included[k.Generation] = cluster.Recovered.UTC()
		case recorded:
			included[k.Generation] = until
		}
	}
	return included
}

func ancestorsOf(cluster *gallery.Cluster) (generations []uint64) {
	for _, ancestor := range cluster.Lineage {
		generations = append(generations, ancestor.Generation)
	}
	return generations
}

// heldAtRecovery reports whether the recovered state had a complete replica of a version's disk in a store, and since when.
func heldAtRecovery(v *state.View, row *gallery.ImageVersion, store gallery.StoreID) (since time.Time, held bool) {
	for _, d := range row.Disks {
		for _, r := range v.ReplicasOfDisk(d.Disk) {
			since = slices.MaxFunc([]time.Time{row.Created, r.Finished}, time.Time.Compare)
			if r.Store == store && (r.Whole() || r.Remains()) && !afterRecovery(v, since) {
				return since, true
			}
		}
	}
	return time.Time{}, false
}

// laterByLineage reports whether an entry of an earlier generation was written from a state that the recovered one does
// not include. A recovery below cluster version 16 records no lineage. The result is then not certain, and the caller has
// to compare times.
func laterByLineage(cluster *gallery.Cluster, k catalog.Key) (later, certain bool) {
	for _, ancestor := range cluster.Lineage {
		if ancestor.Generation == k.Generation {
			return k.Index > ancestor.Index, true
		}
	}
	certain = len(cluster.Lineage) > 0
	return certain, certain
}

// readEarlier returns the newest entry of each subject in each earlier generation, oldest first.
func (e *evidence) readEarlier(ctx context.Context, r reading, out *verdict) ([]record, error) {
	type layered struct {
		catalog.Subject
		generation uint64
	}
	newest := map[layered]catalog.Key{}
	for _, k := range r.listed {
		at := layered{k.Subject, k.Generation}
		if k.Generation < e.generation && k.Kind != catalog.KindHead && k.Compare(newest[at].Position) > 0 {
			newest[at] = k
		}
	}
	keys := slices.SortedFunc(maps.Values(newest), func(a, b catalog.Key) int { return a.Compare(b.Position) })

	// The wrapped keys come first, because the other entries may be sealed with them.
	records := make([]record, len(keys))
	for _, wrappedKeys := range []bool{true, false} {
		var unread []int
		for i, k := range keys {
			cached, found := e.records[k]
			if found {
				records[i] = cached
			} else if (k.Kind == catalog.KindDataKey) == wrappedKeys {
				unread = append(unread, i)
			}
		}
		err := each(ctx, unread, func(ctx context.Context, i int) (err error) {
			records[i], err = readRecord(ctx, r, out, keys[i])
			return err
		})
		if err != nil {
			return nil, err
		}
		if wrappedKeys {
			out.dataKeys.offer(records)
		}
	}

	e.records = make(map[catalog.Key]record, len(records))
	for _, rec := range records {
		if rec.fault == nil || errors.Is(rec.fault, catalog.ErrFormat) { // retry other faults: a key or an intact copy may reappear
			e.records[rec.key] = rec
		}
	}
	return records, nil
}

// readRecord reads an entry into a record. It skips the entries whose key shows that the recovered
// state includes them, except for data keys. It returns an error only if the store fails or ctx ends. An entry that
// cannot be read or decrypted gets a fault in its record instead.
func readRecord(ctx context.Context, r reading, out *verdict, k catalog.Key) (record, error) {
	cluster := r.view.Cluster()
	later, certain := laterByLineage(withForks(cluster, out.recovery), k)
	if !certain && k.Generation < out.recovery.Inherited {
		later = true
		certain = true
	}
	rec := record{key: k, later: later || !certain}
	if !rec.later && k.Kind != catalog.KindDataKey {
		return rec, nil
	}

	var dataKey *frame.Key
	if k.Sealed() {
		dataKey, rec.fault = out.dataKeys.DataKey(ctx, k.Domain)
		if rec.fault != nil {
			return rec, ctx.Err()
		}
	}
	entry, err := read(ctx, r.store, k, dataKey)
	switch {
	case errors.Is(err, blobstore.ErrNotFound): // another node has removed it since the listing
		return record{key: k}, nil
	case isUnreadable(err):
		rec.fault = err
		return rec, nil
	case err != nil:
		return rec, err
	}
	if !certain {
		rec.later = !entry.Time.Before(cluster.Recovered)
	}
	rec.fill(entry)
	return rec, nil
}

func (rec *record) fill(e catalog.Entry) {
	rec.writer = catalog.WriterOf(rec.key, e)
	rec.dataKey = e.DataKey
	if !rec.later {
		return
	}
	rec.changed = cmp.Or(e.Changed, e.Time)
	rec.gallery = e.Gallery
	rec.definition = e.Definition
	rec.version = e.Version
}

func (rec *record) entry() catalog.Entry {
	return catalog.Entry{Gallery: rec.gallery, Definition: rec.definition, Version: rec.version}
}

func read(ctx context.Context, s blobstore.Store, k catalog.Key, dataKey *frame.Key) (catalog.Entry, error) {
	object, err := catalog.Fetch(ctx, s, k)
	if err != nil {
		return catalog.Entry{}, err
	}
	return catalog.Decode(k, object, dataKey)
}

// isUnreadable reports whether an error is due to one object, and not to its store.
func isUnreadable(err error) bool { return isBad(err) || errors.Is(err, catalog.ErrFormat) }

// afterRecovery reports whether a time is after that of the recovered state, which means that an event with this time
// happened since the recovery.
func afterRecovery(v *state.View, at time.Time) bool { return at.After(v.Cluster().Recovered) }
