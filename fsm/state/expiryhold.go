package state

import (
	"time"

	"loggia/gallery"
	"loggia/internal/feature"
)

// ExpiryHold returns the hold on expiry, or nil.
//
// Older cluster versions cannot store a hold. There, a recovered cluster is held while its garbage collection is off.
// The leader enforces that hold, and apply does not.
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

// SetTime sets the state's time, also to an earlier one.
func (tx *Tx) SetTime(t time.Time) { tx.meta.Time = t.UTC() }

// AllDownloadURLs returns every download URL, also the expired ones.
func (v *View) AllDownloadURLs() []*gallery.DownloadURL { return list(v, downloadURLs, "id", nil) }

// AllSnapshots returns every snapshot, managed disk and managed image.
func (v *View) AllSnapshots() []*gallery.Snapshot { return list(v, snapshots, "id", nil) }
