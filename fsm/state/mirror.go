package state

import (
	"slices"
	"time"

	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
	"loggia/internal/printable"
)

var mirrors = &table[gallery.Mirror]{name: "mirror", key: func(m *gallery.Mirror) []byte { return imageKey(m.Image) }}

// Mirror returns the mirror of an image, or nil.
func (v *View) Mirror(ref gallery.ImageRef) *gallery.Mirror { return find(v, mirrors, imageKey(ref)) }

// Mirrors returns the mirrors of a subscription, or all of them for "", ordered by gallery and image.
func (v *View) Mirrors(sub gallery.SubscriptionID) []*gallery.Mirror {
	if sub == "" {
		return list(v, mirrors, "id", nil)
	}
	return list(v, mirrors, "id", key(sub))
}

var buildHistories = &table[gallery.BuildHistory]{name: "build history",
	key: func(h *gallery.BuildHistory) []byte { return imageKey(h.Image) }}

// BuildHistory returns the history of an image, or nil.
func (v *View) BuildHistory(ref gallery.ImageRef) *gallery.BuildHistory {
	return find(v, buildHistories, imageKey(ref))
}

// ImportedByMirror reports whether a mirror started the import that a version waits for.
func (v *View) ImportedByMirror(row *gallery.ImageVersion) bool {
	if len(row.Imports) == 0 {
		return false
	}
	m := v.Mirror(row.Ref.ImageRef) // older cluster versions do not mark the import
	return row.Imports[0].Options.Mirrored || m != nil && m.Status.Pending != nil && m.Status.Pending.ID == row.Imports[0].ID
}

// VerifiedSource returns the key under which a build history records that an import has read a file at its URL. A checksum
// alone would let any URL pass for the file, as long as the mirror reads the same list.
func (v *View) VerifiedSource(i gallery.MirrorImport) digest.Digest {
	if i.Checksum == "" || i.Source.IsZero() || v.Cluster().Version < feature.CurrentMirrors {
		return i.Source
	}
	return digest.Of(append(i.Source[:], i.File.URL...))
}

// MirroredVersion returns the version that was made from a file, and whether there is one. It may have been deleted.
func (v *View) MirroredVersion(m *gallery.Mirror, checksum string, f gallery.MirrorFile) (gallery.Version, bool) {
	source := m.SourceKey(checksum, f)
	verified := v.VerifiedSource(gallery.MirrorImport{Checksum: checksum, File: f, Source: source})
	last := m.Status.Last
	isLast := last != nil && last.Source == source && last.File.URL == f.URL
	if h := v.BuildHistory(m.Image); h != nil {
		for _, b := range h.Builds {
			// A build has the plain key if it was revoked during its import, or imported below cluster version 20.
			plainCounts := b.Content.IsZero() || isLast
			if slices.Contains(b.Sources, verified) || plainCounts && slices.Contains(b.Sources, source) {
				return b.Version, true
			}
		}
	}
	if last != nil && last.Source.IsZero() && checksum != "" && last.Checksum == checksum {
		return last.Version, true // imported below cluster version 12
	}
	return gallery.Version{}, false
}

// BuildRevoked reports whether a version is revoked, or was when it was deleted.
func (v *View) BuildRevoked(ref gallery.VersionRef) bool {
	if v.Version(ref) != nil || v.DeletedVersion(ref) != nil {
		return v.Revocation(ref) != nil
	}
	h := v.BuildHistory(ref.ImageRef)
	return h != nil && slices.ContainsFunc(h.Builds, func(b gallery.Build) bool { return b.Version == ref.Version && b.Revoked })
}

// MirrorProblem returns why a mirror does not keep its image current, or "". A delay that an expiry hold causes is not
// reported.
func (v *View) MirrorProblem(m *gallery.Mirror, now time.Time) string {
	problem := m.Problem(now)
	switch {
	case v.Region(m.Location) == nil:
		return "its region " + string(m.Location) + " was removed"
	case v.ExpiryHold() != nil:
		problem = m.Status.Error
	}
	return printable.WithoutFeedSecrets(problem) // releases up to 0.11.0 stored them
}

// MirrorWait returns why all mirrors are paused, or "".
func (v *View) MirrorWait() string {
	hold := v.ExpiryHold()
	if hold == nil {
		return ""
	}
	cause := "expiry is held"
	if hold.Reason == gallery.HoldRecovery {
		cause = "the cluster was restored and may have lost revocations"
	}
	return cause + "; mirrors continue when an operator runs loggia operator expiry resume"
}
