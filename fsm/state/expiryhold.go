package state

import (
	"time"

	"loggia/gallery"
	"loggia/internal/feature"
)

// ExpiryHold returns the hold on expiry, or nil.
//
// Older cluster versions cannot store a hold. For them it reports one while a recovered cluster has garbage collection
// off. Only the leader enforces such a hold; apply ignores it.
func (v *View) ExpiryHold() *gallery.ExpiryHold {
	c := v.Cluster()
	switch {
	case c == nil:
		return nil
	case c.Version < feature.ExpiryHold && c.CollectionOff && c.Generation > 1:
		return &gallery.ExpiryHold{Reason: gallery.HoldRecovery, Since: c.Recovered}
	}
	return c.ExpiryHold
}

// SetTime sets the state's time. Unlike Begin, it can move the time back.
func (tx *Tx) SetTime(t time.Time) { tx.meta.Time = t.UTC() }

// AllDownloadURLs returns every download URL, including expired ones.
func (v *View) AllDownloadURLs() []*gallery.DownloadURL { return list(v, downloadURLs, "id", nil) }

// AllSnapshots returns every snapshot, managed disk and managed image.
func (v *View) AllSnapshots() []*gallery.Snapshot { return list(v, snapshots, "id", nil) }
