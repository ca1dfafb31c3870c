package machine

import (
	"cmp"
	"strings"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

// admitUpload refuses a new upload, before any data is stored, if its disk could not be used. Imports are uploads too.
func (e *entry) admitUpload(c *command.UploadOpen) error {
	sub := e.SubscriptionOfUpload(c.Target)
	if e.knows(feature.UploadAdmission) {
		return cmp.Or(e.admitUploadTarget(c.Target, c), e.checkStorageLeft(sub, c.Region, c.Target))
	}
	if strings.Contains(c.Target, "/versions/") && e.lockableScope(c.Target) == "" {
		if err := e.checkLocks(c.Target, false); err != nil {
			return err
		}
	}
	if c.Content != gallery.ContentDisk || !e.knows(feature.Admission) {
		return nil
	}
	return e.checkDiskSize(sub, c.Region, c.Size)
}

// admitUploadTarget applies to an upload the rules of the write that will create its target.
func (e *entry) admitUploadTarget(target string, c *command.UploadOpen) error {
	if c.Content == gallery.ContentBlob && c.Size > gallery.MaxAppPackage {
		return invalid("", "size", "%d bytes: an application package has at most %d", c.Size, int64(gallery.MaxAppPackage))
	}
	home := cmp.Or(c.Home, c.Region)
	if e.Region(home) == nil {
		return invalid("", "location", "no region %q in this cluster", home)
	}
	var err error
	switch n := parseScope(target); n.depth {
	case 12:
		err = e.admitVersionUpload(n, home, c)
	case 8:
		err = e.admitSnapshotUpload(n.snapshot, home, c)
	}
	return cmp.Or(err, e.checkDiskSize(e.SubscriptionOfUpload(target), home, c.Size))
}

func (e *entry) admitVersionUpload(n scopeNames, home gallery.RegionName, c *command.UploadOpen) error {
	ref := n.version
	if n.badVersion != nil {
		return n.badVersion
	}
	if image := e.Image(ref.ImageRef); image != nil {
		ref.ImageRef = image.Ref // the stored spelling
	}
	if c.Content != ref.Content() {
		return invalid(ref.String(), "kind", "%s: must be %s for this target", c.Content, ref.Content())
	}
	row := gallery.ImageVersion{Ref: ref, Location: home}
	if g := e.Gallery(ref.GalleryRef); g == nil || !strings.EqualFold(g.ResourceGroup, string(n.group.Group)) {
		// The gallery may be created after the upload. One in another group is not the caller's to know.
		return cmp.Or(e.checkGroup(n.group), e.checkLocks(n.group.Scope(), false),
			e.regionalQuota(gallery.QuotaVersions, ref.Subscription, home, ref.String(), "versions"))
	}
	switch old, deleted := e.VersionByNumber(ref), e.DeletedVersion(ref); {
	case old != nil && old.Ref.Version != ref.Version:
		return gallery.SecondSpelling(ref, old.Ref.Version)
	case old != nil && old.Importing():
		return nil // admitted when it was created
	case old != nil:
		return fail(gallery.ErrPrecondition, ref.String(), "the version exists and its disks cannot change; use a new version number")
	case deleted != nil:
		return nameReserved(ref, deleted)
	}
	if set := e.EncryptionSetOfDomain(c.Domain); set != nil {
		row.Encryption = []gallery.DiskEncryption{{Region: home, LUN: gallery.LUNOS, Set: set.Ref}}
		if err := e.checkEncryption(&row, []int{gallery.LUNOS}); err != nil {
			return err
		}
	}
	return cmp.Or(e.Image(ref.ImageRef).CheckEncryption(&row), e.wouldAdmit(&command.VersionPut{Version: row}))
}

func (e *entry) admitSnapshotUpload(ref gallery.SnapshotRef, home gallery.RegionName, c *command.UploadOpen) error {
	switch old := e.Snapshot(ref); {
	case c.Content != gallery.ContentDisk:
		return invalid(ref.String(), "kind", "%s: must be %s for this target", c.Content, gallery.ContentDisk)
	case c.Domain.Encrypted():
		return invalid(ref.String(), "encryptionSet", "a %s cannot be encrypted; publish the disk as a version", ref.Kind.Noun())
	case old != nil && old.Importing():
		return nil // admitted when it was created
	case old != nil:
		return fail(gallery.ErrImmutable, ref.String(), "the %s exists and its disk cannot change; use another name, or delete it", ref.Kind.Noun())
	case e.Group(ref.GroupRef) == nil && !ref.IsDefault():
		return noGroup(ref.GroupRef, ref.String())
	}
	return e.wouldAdmit(&command.SnapshotPut{Snapshot: gallery.Snapshot{Ref: ref, Location: home}})
}

// wouldAdmit runs the admission rules for a command other than the entry's own.
func (e *entry) wouldAdmit(c command.UserCommand) error {
	probe := *e
	probe.action = new(c.Action(e.Tx))
	return probe.admit(c)
}
