package admission

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/encryption"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// CheckUpload refuses a new upload, before any data is stored, if its disk could not be used. Imports are uploads too.
func CheckUpload(view *state.View, c *command.UploadOpen) error {
	sub := view.SubscriptionOfUpload(c.Target)
	if apply.Knows(view, feature.UploadAdmission) {
		return cmp.Or(CheckUploadTarget(view, c.Target, c), checkStorageLeft(view, sub, c.Region, c.Target))
	}
	if strings.Contains(c.Target, "/versions/") && lockableScope(view, c.Target) == "" {
		if err := checkLocks(view, c.Target, false); err != nil {
			return err
		}
	}
	if c.Content != gallery.ContentDisk || !apply.Knows(view, feature.Admission) {
		return nil
	}
	return CheckDiskSize(view, sub, c.Region, c.Size)
}

// CheckUploadTarget applies to an upload the rules of the write that will create its target.
func CheckUploadTarget(view *state.View, target string, c *command.UploadOpen) error {
	if c.Content == gallery.ContentBlob && c.Size > gallery.MaxAppPackage {
		return apply.Invalid("", "size", "%d bytes: an application package has at most %d", c.Size, int64(gallery.MaxAppPackage))
	}
	home := cmp.Or(c.Home, c.Region)
	if view.Region(home) == nil {
		return apply.Invalid("", "location", "no region %q in this cluster", home)
	}
	var err error
	switch n := parseScope(target); n.depth {
	case 12:
		err = admitVersionUpload(view, n, home, c)
	case 8:
		err = admitSnapshotUpload(view, n.snapshot, home, c)
	}
	return cmp.Or(err, CheckDiskSize(view, view.SubscriptionOfUpload(target), home, c.Size))
}

func admitVersionUpload(view *state.View, n scopeNames, home gallery.RegionName, c *command.UploadOpen) error {
	ref := n.version
	if n.badVersion != nil {
		return n.badVersion
	}
	if image := view.Image(ref.ImageRef); image != nil {
		ref.ImageRef = image.Ref // use the capitalization of the stored name
	}
	if c.Content != ref.Content() {
		return apply.Invalid(ref.String(), "kind", "%s: must be %s for this target", c.Content, ref.Content())
	}

	row := gallery.ImageVersion{Ref: ref, Location: home}
	if g := view.Gallery(ref.GalleryRef); g == nil || !strings.EqualFold(g.ResourceGroup, string(n.group.Group)) {
		// The gallery may be created after the upload. A gallery in another group must not be revealed to the caller.
		return cmp.Or(apply.CheckGroupNotDeleting(view, n.group), checkLocks(view, n.group.Scope(), false),
			checkRegionalQuota(view, gallery.QuotaVersions, ref.Subscription, home, ref.String(), "versions"))
	}

	switch old, deleted := view.VersionByNumber(ref), view.DeletedVersion(ref); {
	case old != nil && old.Ref.Version != ref.Version:
		return gallery.SecondSpelling(ref, old.Ref.Version)
	case old != nil && old.Importing():
		return nil // the version passed admission when it was created
	case view.ReplaceableImport(old): // the upload is for its successor, so the rules below apply
	case old != nil && mayCure(view, old, c):
		return nil // a repair does not change the version, so locks and the version quota do not apply
	case old != nil:
		return apply.Fail(gallery.ErrPrecondition, ref.String(), "the version exists and its disks cannot change; use a new version number")
	case deleted != nil:
		return NameReserved(ref, deleted)
	}

	if set := view.EncryptionSetOfDomain(c.Domain); set != nil {
		row.Encryption = []gallery.DiskEncryption{{Region: home, LUN: gallery.LUNOS, Set: set.Ref}}
		if err := encryption.CheckSets(view, &row, []int{gallery.LUNOS}); err != nil {
			return err
		}
	}
	return cmp.Or(view.Image(ref.ImageRef).CheckEncryption(&row), Check(view, &command.VersionPut{Version: row}))
}

// mayCure reports whether an upload could repair a damaged or lost disk of a version, because it has the same domain
// and size as that disk. Its content is not known yet.
func mayCure(view *state.View, version *gallery.ImageVersion, c *command.UploadOpen) bool {
	alike := func(d *gallery.Disk) bool { return d.Domain == c.Domain && d.Size == c.Size }
	if apply.Knows(view, feature.RevivingUploads) && slices.ContainsFunc(view.LostDisks(version), alike) {
		return true
	}
	return apply.Knows(view, feature.CuringUploads) && slices.ContainsFunc(view.DamagedDisks(version), alike)
}

// ExistingTarget returns the version that an upload's target names, or nil. The uploader's rights were checked for the
// target, so the version must be in the target's resource group.
func ExistingTarget(view *state.View, target string) *gallery.ImageVersion {
	n := parseScope(target)
	if n.depth != 12 || n.badVersion != nil {
		return nil
	}
	if g := view.Gallery(n.version.GalleryRef); g == nil || !strings.EqualFold(g.ResourceGroup, string(n.group.Group)) {
		return nil
	}
	return view.Version(n.version)
}

func admitSnapshotUpload(view *state.View, ref gallery.SnapshotRef, home gallery.RegionName, c *command.UploadOpen) error {
	switch old := view.Snapshot(ref); {
	case c.Content != gallery.ContentDisk:
		return apply.Invalid(ref.String(), "kind", "%s: must be %s for this target", c.Content, gallery.ContentDisk)
	case c.Domain.Encrypted():
		return apply.Invalid(ref.String(), "encryptionSet", "a %s cannot be encrypted; publish the disk as a version", ref.Kind.Noun())
	case old != nil && old.Importing():
		return nil // the snapshot passed admission when it was created
	case old != nil:
		return apply.Fail(gallery.ErrImmutable, ref.String(),
			"the %s exists and its disk cannot change; use another name, or delete it", ref.Kind.Noun())
	case view.Group(ref.GroupRef) == nil && !ref.IsDefault():
		return apply.NoGroup(ref.GroupRef, ref.String())
	}
	return Check(view, &command.SnapshotPut{Snapshot: gallery.Snapshot{Ref: ref, Location: home}})
}

// scopeNames holds the names in a resource id, in lower case. Which of the references is valid depends on depth and collection.
type scopeNames struct {
	depth      int    // the number of segments
	collection string // galleries, snapshots, disks or images
	group      gallery.GroupRef
	snapshot   gallery.SnapshotRef
	version    gallery.VersionRef
	badVersion error // why the last segment is not a version number
}

func parseScope(scope string) (n scopeNames) {
	// In this pattern, each name is replaced by its index in part:
	// /subscriptions/2/resourceGroups/4/providers/Microsoft.Compute/galleries/8/images/10/versions/12
	var part [14]string
	n.depth = copy(part[:], strings.Split(gallery.FoldScope(scope), "/")) - 1
	n.collection = part[7]
	n.group = gallery.GroupRef{Subscription: gallery.SubscriptionID(part[2]), Group: gallery.GroupName(part[4])}
	n.snapshot = gallery.SnapshotRef{GroupRef: n.group, Name: gallery.SnapshotName(part[8])}
	switch n.collection {
	case "disks":
		n.snapshot.Kind = gallery.ManagedDisk
	case "images":
		n.snapshot.Kind = gallery.ManagedImage
	}
	n.version.Subscription = n.group.Subscription
	n.version.Gallery, n.version.Image = gallery.GalleryName(part[8]), gallery.ImageName(part[10])
	n.version.Version, n.badVersion = gallery.ParseVersion(part[12])
	if part[9] == "applications" {
		n.version.Kind = gallery.ArtifactApplication
	}
	return n
}

func NameReserved(ref gallery.VersionRef, by *gallery.DeletedVersion) error {
	return apply.Fail(gallery.ErrConflict, ref.String(), "a soft-deleted version has this name until %s; "+
		"use another number, or run loggia version restore or loggia version purge", by.Expires.Format(time.RFC3339))
}
