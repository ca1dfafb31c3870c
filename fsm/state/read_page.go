package state

import (
	"bytes"
	"iter"

	"loggia/gallery"
)

// VersionsAfter yields all versions in key order, starting after the given one, which need not exist. Nil starts at the first.
func (v *View) VersionsAfter(after *gallery.VersionRef) iter.Seq[*gallery.ImageVersion] {
	if after == nil {
		return seek(v, versions, nil, nil)
	}
	return seek(v, versions, nil, versionKey(*after))
}

// VersionsOfImageAfter is VersionsAfter within one definition.
func (v *View) VersionsOfImageAfter(ref gallery.ImageRef, after *gallery.Version) iter.Seq[*gallery.ImageVersion] {
	if after == nil {
		return seek(v, versions, imageKey(ref), imageKey(ref))
	}
	return seek(v, versions, imageKey(ref), versionKey(gallery.VersionRef{ImageRef: ref, Version: *after}))
}

// seek yields the rows whose key starts with prefix and is greater than after, without visiting earlier rows.
func seek[T Row](v *View, t *table[T], prefix, after []byte) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		rows, err := v.txn.LowerBound(t.name, "id", after)
		if err != nil {
			panic(err) // tables and indexes are constants
		}
		for range v.iterate(t.name, "id", prefix, false) { // registers the watch, which LowerBound does not offer
			break
		}
		for next := rows.Next(); next != nil; next = rows.Next() {
			row := next.(*T)
			key := t.key(row)
			if !bytes.HasPrefix(key, prefix) || !bytes.Equal(key, after) && !yield(row) {
				return
			}
		}
	}
}

// SnapshotsAfter yields the snapshots that follow after in its subscription. If after has no group and no name, it
// yields all of the subscription's snapshots.
func (v *View) SnapshotsAfter(after gallery.SnapshotRef) iter.Seq[*gallery.Snapshot] {
	return seek(v, snapshots, key(after.Subscription), snapshotKey(after))
}
