package state

import (
	"slices"

	"loggia/gallery"
)

// Predecessors are the versions from which a new version inherits what neither its request nor its image's defaults say.
type Predecessors struct {
	// Regions is the image's highest release, or else its highest usable version, or else its highest version. It is nil
	// if the image has no other version.
	Regions *gallery.ImageVersion
	// Encryption is Regions if that is encrypted. Otherwise it is a higher, encrypted version that would be a release but
	// for a revocation or a failed import, because its fix must not be stored in plain text. It is nil if there is none.
	Encryption *gallery.ImageVersion
}

// PredecessorsOf returns the predecessors of a version, which need not exist.
func (v *View) PredecessorsOf(ref gallery.VersionRef) Predecessors {
	var usable, highest, encrypted *gallery.ImageVersion
	withRegionsOf := func(row *gallery.ImageVersion) Predecessors {
		if row != nil && row.Encrypted() {
			return Predecessors{Regions: row, Encryption: row}
		}
		return Predecessors{Regions: row, Encryption: encrypted}
	}
	for next := range v.iterate(versions.name, "id", imageKey(ref.ImageRef), true) {
		row := next.(*gallery.ImageVersion)
		if row.Ref.Version == ref.Version {
			continue
		}
		placed := len(row.Publishing.TargetRegions) > 0
		sound := placed && !row.ImportFailed() && v.Revocation(row.Ref) == nil
		testBuild := placed && row.Publishing.ExcludedEverywhere() && !row.ExcludedByDrain
		if sound && !testBuild {
			return withRegionsOf(row)
		}
		if highest == nil {
			highest = row
		}
		if usable == nil && sound {
			usable = row
		}
		if encrypted == nil && !testBuild && row.Encrypted() {
			encrypted = row
		}
	}
	if usable != nil {
		return withRegionsOf(usable)
	}
	return withRegionsOf(highest)
}

// EncryptionSetIsGiven reports whether a version gets an encryption set without a request naming it: as its image's default, by
// inheritance, or because it has the set already. A publisher needs no role on such a set.
func (v *View) EncryptionSetIsGiven(ref gallery.VersionRef, set gallery.EncryptionSetRef) bool {
	uses := func(row *gallery.ImageVersion) bool {
		return row != nil && slices.ContainsFunc(row.Encryption, func(d gallery.DiskEncryption) bool { return d.Set.Equal(set) })
	}
	switch image := v.Image(ref.ImageRef); {
	case image == nil:
		return false
	case uses(v.Version(ref)):
		return true
	case image.Defaults.EncryptionSet != nil:
		return image.Defaults.UsesSet(set)
	}
	return uses(v.PredecessorsOf(ref).Encryption)
}
