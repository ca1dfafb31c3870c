package machine

import (
	"cmp"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// keepRevocations records the revoked ones among the builds of an image, for the hosts that may still hold them.
func keepRevocations(tx *state.Tx, image gallery.ImageRef, builds ...gallery.Build) {
	if !knows(tx.View, feature.HostRevocations) || image.Kind != gallery.ArtifactImage {
		return
	}
	added := false
	for _, b := range builds {
		if b.Revoked && !b.Root.IsZero() {
			state.Put(tx, &gallery.RevokedContent{Version: gallery.VersionRef{ImageRef: image, Version: b.Version}, Root: b.Root,
				Index: tx.Index()})
			added = true
		}
	}
	if added {
		trimRevokedContents(tx, image.Subscription, gallery.MaxRevokedContents)
	}
}

// trimRevokedContents deletes the oldest rows of a subscription, until at most limit are left.
func trimRevokedContents(tx *state.Tx, sub gallery.SubscriptionID, limit int) {
	for _, row := range oldestRevokedContents(state.RevokedContents(tx.View, sub), limit) {
		state.Delete(tx, row)
	}
}

func oldestRevokedContents(rows []*gallery.RevokedContent, limit int) []*gallery.RevokedContent {
	if len(rows) <= limit {
		return nil
	}
	slices.SortStableFunc(rows, func(a, b *gallery.RevokedContent) int { return cmp.Compare(a.Index, b.Index) })
	return rows[:len(rows)-limit]
}
