package service

import (
	"context"
	"errors"
	"slices"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// DeletedVersions lists the soft-deleted versions of a definition in numeric order.
func (s *Galleries) DeletedVersions(_ context.Context, ref gallery.ImageRef) ([]gallery.DeletedVersion, error) {
	v := s.o.State.View()
	if v.Image(ref) == nil {
		return nil, notFound("list deleted versions", ref.String())
	}
	return values(v.DeletedVersionsOfImage(ref)), nil
}

// PurgeVersion permanently deletes a soft-deleted version.
func (s *Galleries) PurgeVersion(ctx context.Context, ref gallery.VersionRef, w resource.Write) error {
	return s.deleteIn(ctx, ref.GalleryRef, w, &command.VersionPurge{Ref: ref})
}

// versionToUpdate returns the row that a write starts from. For a restore that is the soft-deleted version, without
// the regions that were removed from the cluster since.
func versionToUpdate(v *state.View, ref gallery.VersionRef, w resource.Write) *gallery.ImageVersion {
	deleted := v.DeletedVersion(ref)
	if !w.Restore || deleted == nil {
		return v.Version(ref)
	}
	row := deleted.Version
	row.Publishing.TargetRegions = slices.DeleteFunc(slices.Clone(row.Publishing.TargetRegions),
		func(t gallery.TargetRegion) bool { return v.Region(t.Region) == nil })
	return &row
}

// checkPurgeRight fails unless the caller may purge the versions of a definition's kind at a scope. effect says what needs it.
func (s *core) checkPurgeRight(ctx context.Context, kind gallery.ArtifactKind, scope, effect string) error {
	action := versionTypeOf(gallery.ImageRef{Kind: kind}) + "/purge/action"
	err := s.o.Access.Allowed(ctx, action, scope, scope)
	if errors.Is(err, gallery.ErrForbidden) {
		return errorf(gallery.ErrForbidden, "%s needs the permission '%s' on '%s'.", effect, action, scope)
	}
	return err
}

// admitSoftDeletePolicy requires the purge right for a change that ends or shortens a gallery's protection. old may be nil.
func (s *core) admitSoftDeletePolicy(ctx context.Context, v *state.View, row, old *gallery.Gallery) error {
	if old == nil {
		return nil
	}
	before, after := old.SoftDeletePolicy(), row.SoftDeletePolicy()
	if !before.Enabled || after.Enabled && after.Retention() >= before.Retention() {
		return nil
	}
	const effect = "Turning soft delete off or shortening its period"
	err := s.checkPurgeRight(ctx, gallery.ArtifactImage, old.Scope(), effect)
	if err == nil && len(v.Applications(old.Ref)) > 0 {
		err = s.checkPurgeRight(ctx, gallery.ArtifactApplication, old.Scope(), effect)
	}
	return err
}

// PurgedWith returns the ids of the soft-deleted versions that deleting a definition would purge. It fails if the caller
// may not purge them.
func (s *Galleries) PurgedWith(ctx context.Context, ref gallery.ImageRef) ([]string, error) {
	return s.purgedWith(ctx, s.o.State.View(), ref)
}

func (s *core) purgedWith(ctx context.Context, v *state.View, ref gallery.ImageRef) (ids []string, _ error) {
	for _, d := range v.DeletedVersionsOfImage(ref) {
		id := d.Version.Scope()
		if err := s.checkPurgeRight(ctx, ref.Kind, id, "The deletion would purge a soft-deleted version, which"); err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// admitGroupPurges requires the purge right for the soft-deleted versions in a resource group.
func (s *core) admitGroupPurges(ctx context.Context, ref gallery.GroupRef) error {
	v := s.o.State.View()
	for _, g := range v.GalleriesOfGroup(ref) {
		for _, definition := range v.Artifacts(g.Ref) {
			if _, err := s.purgedWith(ctx, v, definition.Ref); err != nil {
				return err
			}
		}
	}
	return nil
}
