package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func groupPut(e *entry, c *command.GroupPut) (*gallery.ResourceGroup, error) {
	row := c.Group
	name := row.Ref.String()
	old := e.Group(row.Ref)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := checkPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	if e.Subscription(row.Ref.Subscription) == nil {
		return nil, notFound("subscription", row.Ref.Subscription)
	}
	row.Deleting, row.Operation = false, ""
	if old != nil {
		if old.Deleting {
			return nil, groupDeleting(old)
		}
		if err := row.CheckUpdate(old); err != nil {
			return nil, withResource(err, name)
		}
		row.Ref, row.Created, row.CreatedBy = old.Ref, old.Created, old.CreatedBy
	} else {
		if err := checkNewGroup(e.View, &row); err != nil {
			return nil, err
		}
		row.Created, row.CreatedBy = e.Now(), e.Principal
	}
	row.ETag, row.Updated, row.UpdatedBy = e.Index(), e.Now(), e.Principal
	state.Put(e.Tx, &row)
	return &row, nil
}

func checkNewGroup(view *state.View, row *gallery.ResourceGroup) error {
	name := row.Ref.String()
	if view.Region(row.Location) == nil {
		return invalid(name, "location", "no region %q in this cluster", row.Location)
	}
	return nil
}

func groupDeleting(g *gallery.ResourceGroup) error {
	return fail(gallery.ErrDeleting, g.Ref.String(), "the resource group is being deleted")
}

// ensureGroup returns the resource group for a new resource. It fails if the group is missing or being deleted. The
// default group is created on first use.
func ensureGroup(e *entry, ref gallery.GroupRef, at gallery.RegionName, resource string) (*gallery.ResourceGroup, error) {
	if g := e.Group(ref); g != nil && g.Deleting {
		return nil, groupDeleting(g)
	} else if g != nil {
		return g, nil
	}
	if !ref.IsDefault() {
		return nil, noGroup(ref, resource)
	}
	createGroup(e, ref, at)
	return e.Group(ref), nil
}

func noGroup(ref gallery.GroupRef, resource string) error {
	return &gallery.Error{Kind: gallery.ErrNoGroup, Resource: resource, Field: "resourceGroup", Message: "no resource group " + ref.String()}
}

// checkGroupNotDeleting rejects a write into a resource group that is being deleted.
func checkGroupNotDeleting(view *state.View, ref gallery.GroupRef) error {
	if g := view.Group(ref); g != nil && g.Deleting {
		return groupDeleting(g)
	}
	return nil
}

func groupEmpty(view *state.View, ref gallery.GroupRef) bool {
	return len(view.DeploymentsOfGroup(ref)) == 0 &&
		len(view.GalleriesOfGroup(ref)) == 0 && len(view.Snapshots(ref)) == 0 && len(view.EncryptionSetsOfGroup(ref)) == 0
}

func groupDelete(e *entry, c *command.GroupDelete) (*command.GroupDeleted, error) {
	old := e.Group(c.Ref)
	if old == nil {
		return nil, fail(gallery.ErrNoGroup, c.Ref.String(), "no such resource group")
	}
	if err := checkPrecondition(c.If, c.Ref.String(), old.ETag); err != nil {
		return nil, err
	}
	if err := checkGroupDeletable(e.Tx, c.Ref); err != nil {
		return nil, err
	}
	if err := checkGroupEncryptionSetsUnused(e.View, c.Ref); err != nil {
		return nil, err
	}
	row := *old
	row.Deleting = true
	if e.knows(feature.GroupDeleter) { // for the events of later sweeps, which the leader proposes
		row.UpdatedBy = e.Principal
	}
	if id := e.waitForGroup(old.Ref); id != "" {
		row.Operation = id
	}
	state.Put(e.Tx, &row)
	return sweepGroup(e, &row), nil
}

func groupSweep(e *entry, c *command.GroupSweep) (*command.GroupDeleted, error) {
	row := e.Group(c.Ref)
	if row == nil {
		return &command.GroupDeleted{}, nil
	}
	if !row.Deleting {
		return nil, fail(gallery.ErrConflict, c.Ref.String(), "the resource group is not being deleted")
	}
	return sweepGroup(e, row), nil
}

// checkGroupDeletable fails if a version in the group is protected by soft delete, or until its end of life.
func checkGroupDeletable(tx *state.Tx, ref gallery.GroupRef) error {
	for _, g := range tx.GalleriesOfGroup(ref) {
		for _, i := range tx.Artifacts(g.Ref) {
			if err := checkNothingToRetain(tx.View, i.Ref); err != nil {
				return err
			}
			for _, v := range tx.Versions(i.Ref) {
				if err := checkVersionDeletable(tx, v); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// sweepGroup deletes up to command.MaxGroupSweep rows from a resource group, and the group itself once it is empty.
func sweepGroup(e *entry, g *gallery.ResourceGroup) *command.GroupDeleted {
	out := &command.GroupDeleted{}
	if !sweepDeployments(e.Tx, g.Ref, out) ||
		!sweepGalleries(e, g.Ref, out) || !sweepSnapshots(e.Tx, g.Ref, out) || !sweepEncryptionSets(e.Tx, g.Ref, out) {
		out.More = true
		return out
	}
	dropAssignments(e.Tx, g.Ref.Scope())
	state.Delete(e.Tx, g)
	succeedGroupOperations(e.Tx, g.Ref)
	return out
}

// countDeletion counts one deleted row. It returns false if the command has already reached its limit.
func countDeletion(out *command.GroupDeleted) bool {
	if out.Count == command.MaxGroupSweep {
		return false
	}
	out.Count++
	return true
}

func sweepGalleries(e *entry, ref gallery.GroupRef, out *command.GroupDeleted) bool {
	for _, g := range e.GalleriesOfGroup(ref) {
		for _, i := range e.Artifacts(g.Ref) {
			for _, v := range e.Versions(i.Ref) {
				if !countDeletion(out) {
					return false
				}
				removeVersion(e, v, false)
			}
			for _, d := range e.DeletedVersionsOfImage(i.Ref) {
				if !countDeletion(out) {
					return false
				}
				purgeWithParent(e, d, e.Group(ref).UpdatedBy, "its resource group was deleted")
			}
			if !countDeletion(out) {
				return false
			}
			dropFromFeeds(e.Tx, i.Ref)
			dropChannels(e.Tx, i.Ref)
			dropMirror(e.Tx, i.Ref)
			dropAssignments(e.Tx, i.Scope())
			state.Delete(e.Tx, i)
		}
		if !countDeletion(out) {
			return false
		}
		dropFeeds(e.Tx, g.Ref)
		dropAssignments(e.Tx, g.Scope())
		state.Delete(e.Tx, g)
	}
	return true
}

func sweepSnapshots(tx *state.Tx, ref gallery.GroupRef, out *command.GroupDeleted) bool {
	for _, s := range tx.Snapshots(ref) {
		if !countDeletion(out) {
			return false
		}
		removeSnapshot(tx, s)
	}
	return true
}
