package service

import (
	"context"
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
