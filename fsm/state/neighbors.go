package state

import (
	"bytes"
	"iter"

	"loggia/gallery"
)

// VersionsDownFrom yields the versions of a definition whose number is at most that of ref, the highest first.
// ref need not exist. The view's Watch does not cover them.
func (v *View) VersionsDownFrom(ref gallery.VersionRef) iter.Seq[*gallery.ImageVersion] {
	return func(yield func(*gallery.ImageVersion) bool) {
		rows, err := v.txn.ReverseLowerBound(versions.name, "id", versionKey(ref))
		if err != nil {
			panic(err) // tables and indexes are constants
		}
		prefix := imageKey(ref.ImageRef)
		for next := rows.Next(); next != nil; next = rows.Next() {
			row := next.(*gallery.ImageVersion)
			if !bytes.HasPrefix(versionKey(row.Ref), prefix) || !yield(row) {
				return
			}
		}
	}
}
