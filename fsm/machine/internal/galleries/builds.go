package galleries

import (
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/hosts"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

// contentOf identifies the guest bytes of a version, whatever file they came from. It is zero during an import.
func contentOf(view *state.View, v *gallery.ImageVersion) digest.Digest {
	if len(v.Imports) > 0 {
		return digest.Digest{}
	}
	var roots []byte
	for _, d := range slices.SortedFunc(slices.Values(v.Disks), func(a, b gallery.VersionDisk) int { return a.LUN - b.LUN }) {
		if disk := view.Disk(d.Disk); disk != nil {
			roots = append(roots, disk.Root[:]...)
		}
	}
	return digest.Of(roots)
}

func knownBuilds(view *state.View, ref gallery.ImageRef) []gallery.Build {
	if h := view.BuildHistory(ref); h != nil {
		return h.Builds
	}
	return nil
}

// keptVersions returns the versions of an image, then its soft-deleted ones.
func keptVersions(view *state.View, ref gallery.ImageRef) []*gallery.ImageVersion {
	out := view.Versions(ref)
	for _, d := range view.DeletedVersionsOfImage(ref) {
		out = append(out, &d.Version)
	}
	return out
}

// usedVersions returns the version numbers that an image has, or had according to its build history.
func usedVersions(view *state.View, ref gallery.ImageRef) (out []gallery.Version) {
	for _, v := range keptVersions(view, ref) {
		out = append(out, v.Ref.Version)
	}
	for _, b := range knownBuilds(view, ref) {
		out = append(out, b.Version)
	}
	return out
}

// findBuild returns the build of an image that has the content.
func findBuild(view *state.View, ref gallery.ImageRef, content digest.Digest) (gallery.Build, bool) {
	for _, v := range keptVersions(view, ref) {
		if contentOf(view, v) == content {
			return gallery.Build{Version: v.Ref.Version, Content: content}, true
		}
	}
	for _, b := range knownBuilds(view, ref) {
		if b.Content == content {
			return b, true
		}
	}
	return gallery.Build{}, false
}

// discardKnownBuild removes the version of a mirror's import if the image has or had the same content, and reports
// whether it did. finished is the row that completing the import would write. It is not stored yet, so no reader ever
// sees a duplicate.
func discardKnownBuild(e *apply.Entry, importing, finished *gallery.ImageVersion) bool {
	if !e.Knows(feature.MirrorBuilds) || !e.ImportedByMirror(importing) || len(finished.Imports) > 0 {
		return false
	}
	image := importing.Ref.ImageRef
	build, known := findBuild(e.View, image, contentOf(e.View, finished))
	if !known {
		return false
	}
	if m := e.Mirror(image); m != nil && m.Status.Pending != nil && m.Status.Pending.ID == importing.Imports[0].ID {
		row, pending := *m, *m.Status.Pending
		rememberBuild(e.Tx, image, build, e.VerifiedSource(pending))
		markCurrent(e.View, &row.Status, build.Version, pending.Signed, pending.Modified)
		putMirror(e.Tx, row)
	}
	removeVersion(e, importing, false)
	return true
}

// rememberRemoved adds a version that is being deleted or purged to the build history, if it is revoked or its image is
// mirrored. It must run before the version's disks and revocation are removed.
func rememberRemoved(tx *state.Tx, v *gallery.ImageVersion) {
	image := v.Ref.ImageRef
	m := tx.Mirror(image)
	build := gallery.Build{Version: v.Ref.Version, Content: contentOf(tx.View, v), Revoked: tx.Revocation(v.Ref) != nil}
	for _, d := range v.Disks {
		if disk := tx.Disk(d.Disk); build.Revoked && d.LUN == gallery.LUNOS && disk != nil {
			build.Root = disk.Root
		}
	}
	hosts.KeepRevocations(tx, image, build)
	switch {
	case image.Kind != gallery.ArtifactImage:
	case len(v.Imports) == 0 && (build.Revoked || m != nil):
		rememberBuild(tx, image, build, digest.Digest{})
	case build.Revoked && m != nil && m.Status.Pending != nil && m.Status.Pending.Version == build.Version:
		rememberBuild(tx, image, build, m.Status.Pending.Source) // revoked during its import
	}
}

// rememberBuild makes a build the newest entry of the image's history, and adds a source to it unless that is zero.
func rememberBuild(tx *state.Tx, image gallery.ImageRef, build gallery.Build, source digest.Digest) {
	if !apply.Knows(tx.View, feature.MirrorBuilds) {
		return
	}
	builds := slices.Clone(knownBuilds(tx.View, image))
	if i := slices.IndexFunc(builds, func(b gallery.Build) bool { return b.Content == build.Content && !b.Content.IsZero() }); i >= 0 {
		old := builds[i]
		builds = slices.Delete(builds, i, i+1)
		build.Sources = old.Sources
		if old.Revoked && old.Version != build.Version {
			build = old // a copy under another number does not undo the revocation
		}
	}
	if !source.IsZero() && !slices.Contains(build.Sources, source) {
		build.Sources = slices.Concat(build.Sources[max(0, len(build.Sources)+1-gallery.MaxBuildSources):], []digest.Digest{source})
	}
	putBuilds(tx, image, append(builds, build), gallery.MaxKnownBuilds)
}

func forgetUnrevokedBuilds(tx *state.Tx, image gallery.ImageRef) {
	putBuilds(tx, image, slices.Clone(knownBuilds(tx.View, image)), 0)
}

// putBuilds stores the newest builds, up to a limit. Revoked builds have a separate limit, so that other builds cannot
// evict them.
func putBuilds(tx *state.Tx, image gallery.ImageRef, builds []gallery.Build, maxUnrevoked int) {
	room := map[bool]int{false: maxUnrevoked, true: gallery.MaxRevokedBuilds}
	for i, b := range slices.Backward(builds) {
		room[b.Revoked]--
		if room[b.Revoked] < 0 {
			builds = slices.Delete(builds, i, i+1)
		}
	}
	if len(builds) > 0 {
		state.Put(tx, &gallery.BuildHistory{Image: image, Builds: builds})
	} else if old := tx.BuildHistory(image); old != nil {
		state.Delete(tx, old)
	}
}
