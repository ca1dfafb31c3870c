package state

import "loggia/gallery"

// Stranded reports whether a replica may be on a different store than the recovered state records. That is possible if
// its store has not been seen since the recovery, lacks its data or was removed.
func (v *View) Stranded(r *gallery.Replica) bool {
	disk, store := v.Disk(r.Key.Disk), v.Store(r.Store)
	switch {
	case disk == nil || disk.Created.After(v.Cluster().Recovered) || r.Key.IsMove() || r.Claim != nil:
		return false
	case !r.Whole():
		return r.Reason == gallery.ReasonNoSource
	}
	return r.Reason == gallery.ReasonDamaged || store != nil && store.Unserved != "" && v.Repository(r.Repository()).Unsure
}
