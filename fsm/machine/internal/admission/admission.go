// Package admission decides whether a user command or an upload may run. It also applies the commands that set its
// rules: locks, quotas and region access.
package admission

import (
	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(lockPut),
	apply.Handle(lockDelete),

	apply.Handle(quotaPut),
	apply.Handle(quotaRemove),

	apply.Handle(regionRestrict),
	apply.Handle(regionAccessPut),
}

// admissionRules decide, in order, whether a user command may run. Each rule reads the state before the change. Node
// reports bypass the rules, so replication and repair always continue.
var admissionRules = []func(*state.View, command.UserCommand) error{
	refuseWriteToDeletingGroup,
	refuseLocked,
	CheckQuota,
	checkDiskQuotas,
	checkImportStorage,
	checkSharingRules,
}

// Check returns the error of the first admission rule that rejects the command.
func Check(view *state.View, c command.UserCommand) error {
	for _, rule := range admissionRules {
		if err := rule(view, c); err != nil {
			return err
		}
	}
	return nil
}

func refuseWriteToDeletingGroup(view *state.View, c command.UserCommand) error {
	action := c.Action(view)
	if group, ok := action.Group(); ok && action.Verb == command.VerbWrite {
		return apply.CheckGroupNotDeleting(view, group)
	}
	return nil
}

// checkSharingRules is the admission rule for shared galleries and restricted regions.
func checkSharingRules(view *state.View, c command.UserCommand) error {
	switch c := c.(type) {
	case *command.GalleryPut:
		return CheckShareable(view, &c.Gallery)
	case *command.GalleryDelete:
		return checkNotPublic(view.Gallery(c.Ref))
	case *command.GroupDelete:
		return checkNotPublic(view.GalleriesOfGroup(c.Ref)...)
	case *command.VersionPut:
		if deleted := view.DeletedVersion(c.Version.Ref); c.Restore && deleted != nil { // its replicas are still in place
			return checkPublishable(view, &c.Version, &deleted.Version)
		}
		return checkPublishable(view, &c.Version, view.Version(c.Version.Ref))
	case *command.SnapshotPut:
		if view.Snapshot(c.Snapshot.Ref) == nil {
			return CheckRegionAccess(view, c.Snapshot.Ref.Subscription, c.Snapshot.Location)
		}
	}
	return nil
}

// CheckShareable refuses to share a private gallery that holds an encrypted version.
func CheckShareable(view *state.View, row *gallery.Gallery) error {
	if old := view.Gallery(row.Ref); old == nil || !old.Sharing.Private() || row.Sharing.Private() {
		return nil
	}
	for _, image := range view.Images(row.Ref) {
		for _, v := range view.Versions(image.Ref) {
			if v.Encrypted() {
				return apply.Fail(gallery.ErrNotAllowed, row.Ref.String(),
					"a shared gallery cannot hold encrypted versions; delete %s or share another gallery", v.Ref)
			}
		}
	}
	return nil
}

// checkPublishable checks a version against its gallery's sharing and the restricted regions. old may be nil.
func checkPublishable(view *state.View, row, old *gallery.ImageVersion) error {
	if g := view.Gallery(row.Ref.GalleryRef); g != nil && !g.Sharing.Private() && row.Encrypted() {
		return apply.Fail(gallery.ErrNotAllowed, row.Ref.String(),
			"a shared gallery cannot hold encrypted versions; use a private gallery or reset this one's sharing")
	}
	for _, t := range row.Publishing.TargetRegions {
		if old != nil {
			if _, kept := old.Publishing.Target(t.Region); kept {
				continue
			}
		}
		if err := CheckRegionAccess(view, row.Ref.Subscription, t.Region); err != nil {
			return err
		}
	}
	if old == nil {
		return CheckRegionAccess(view, row.Ref.Subscription, row.Location)
	}
	return nil
}

func checkNotPublic(galleries ...*gallery.Gallery) error {
	for _, g := range galleries {
		if g != nil && g.Sharing.Public {
			return apply.Fail(gallery.ErrNotAllowed, g.Ref.String(), "a community gallery cannot be deleted; reset its sharing first")
		}
	}
	return nil
}
