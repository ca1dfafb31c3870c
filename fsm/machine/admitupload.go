package machine

import (
	"cmp"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// admitUpload refuses a new upload, before any data is stored, if its disk could not be used. Imports are uploads too.
func admitUpload(view *state.View, c *command.UploadOpen) error {
	sub := view.SubscriptionOfUpload(c.Target)
	if knows(view, feature.UploadAdmission) {
		return cmp.Or(admitUploadTarget(view, c.Target, c), checkStorageLeft(view, sub, c.Region, c.Target))
	}
	if strings.Contains(c.Target, "/versions/") && lockableScope(view, c.Target) == "" {
		if err := checkLocks(view, c.Target, false); err != nil {
			return err
		}
	}
	if c.Content != gallery.ContentDisk || !knows(view, feature.Admission) {
		return nil
	}
	return checkDiskSize(view, sub, c.Region, c.Size)
}

// admitUploadTarget applies to an upload the rules of the write that will create its target.
func admitUploadTarget(view *state.View, target string, c *command.UploadOpen) error {
	if c.Content == gallery.ContentBlob && c.Size > gallery.MaxAppPackage {
		return invalid("", "size", "%d bytes: an application package has at most %d", c.Size, int64(gallery.MaxAppPackage))
	}
	home := cmp.Or(c.Home, c.Region)
	if view.Region(home) == nil {
		return invalid("", "location", "no region %q in this cluster", home)
	}
	var err error
	switch n := parseScope(target); n.depth {
	case 12:
		err = admitVersionUpload(view, n, home, c)
	case 8:
		err = admitSnapshotUpload(view, n.snapshot, home, c)
	}
	return cmp.Or(err, checkDiskSize(view, view.SubscriptionOfUpload(target), home, c.Size))
}

func admitVersionUpload(view *state.View, n scopeNames, home gallery.RegionName, c *command.UploadOpen) error {
	ref := n.version
	if n.badVersion != nil {
		return n.badVersion
	}
	if image := view.Image(ref.ImageRef); image != nil {
		ref.ImageRef = image.Ref // the stored spelling
	}
	if c.Content != ref.Content() {
		return invalid(ref.String(), "kind", "%s: must be %s for this target", c.Content, ref.Content())
	}
	row := gallery.ImageVersion{Ref: ref, Location: home}
	if g := view.Gallery(ref.GalleryRef); g == nil || !strings.EqualFold(g.ResourceGroup, string(n.group.Group)) {
		// The gallery may be created after the upload. A gallery in another group must not be revealed to the caller.
		return cmp.Or(checkGroupNotDeleting(view, n.group), checkLocks(view, n.group.Scope(), false),
			checkRegionalQuota(view, gallery.QuotaVersions, ref.Subscription, home, ref.String(), "versions"))
	}
	switch old, deleted := view.VersionByNumber(ref), view.DeletedVersion(ref); {
	case old != nil && old.Ref.Version != ref.Version:
		return gallery.SecondSpelling(ref, old.Ref.Version)
	case old != nil && old.Importing():
		return nil // admitted when it was created
	case old != nil:
		return fail(gallery.ErrPrecondition, ref.String(), "the version exists and its disks cannot change; use a new version number")
	case deleted != nil:
		return nameReserved(ref, deleted)
	}
	if set := view.EncryptionSetOfDomain(c.Domain); set != nil {
		row.Encryption = []gallery.DiskEncryption{{Region: home, LUN: gallery.LUNOS, Set: set.Ref}}
		if err := checkEncryption(view, &row, []int{gallery.LUNOS}); err != nil {
			return err
		}
	}
	return cmp.Or(view.Image(ref.ImageRef).CheckEncryption(&row), admit(view, &command.VersionPut{Version: row}))
}

func admitSnapshotUpload(view *state.View, ref gallery.SnapshotRef, home gallery.RegionName, c *command.UploadOpen) error {
	switch old := view.Snapshot(ref); {
	case c.Content != gallery.ContentDisk:
		return invalid(ref.String(), "kind", "%s: must be %s for this target", c.Content, gallery.ContentDisk)
	case c.Domain.Encrypted():
		return invalid(ref.String(), "encryptionSet", "a %s cannot be encrypted; publish the disk as a version", ref.Kind.Noun())
	case old != nil && old.Importing():
		return nil // admitted when it was created
	case old != nil:
		return fail(gallery.ErrImmutable, ref.String(), "the %s exists and its disk cannot change; use another name, or delete it", ref.Kind.Noun())
	case view.Group(ref.GroupRef) == nil && !ref.IsDefault():
		return noGroup(ref.GroupRef, ref.String())
	}
	return admit(view, &command.SnapshotPut{Snapshot: gallery.Snapshot{Ref: ref, Location: home}})
}
