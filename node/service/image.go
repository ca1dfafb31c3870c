package service

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// Images lists the image or application definitions of a gallery.
func (s *Galleries) Images(_ context.Context, ref gallery.GalleryRef, kind gallery.ArtifactKind) ([]gallery.Image, error) {
	v := s.o.State.View()
	if kind == gallery.ArtifactApplication {
		return values(v.Applications(ref)), nil
	}
	return values(v.Images(ref)), nil
}

func (s *Galleries) Image(_ context.Context, ref gallery.ImageRef) (gallery.Image, error) {
	return found(s.o.State.View().Image(ref), "get image", ref.String())
}

// UpdateImage creates or changes a definition. Its location defaults to the gallery's, unless that region was removed.
func (s *Galleries) UpdateImage(ctx context.Context, ref gallery.ImageRef, w resource.Write,
	change resource.Change[gallery.Image]) (gallery.Image, error) {
	return update(ctx, s.core, target[gallery.Image]{
		subscription: ref.Subscription,
		name:         ref.String(),
		blank:        gallery.Image{Ref: ref, ResourceGroup: groupOf(w)},
		load:         func(v *state.View) *gallery.Image { return inGroup(v, ref.GalleryRef, w, v.Image(ref)) },
		meta:         func(i *gallery.Image) (uint64, gallery.RegionName) { return i.ETag, i.Location },
		command: func(v *state.View, i, old *gallery.Image, unchanged command.Precondition) (command.Command, error) {
			if err := checkGroup(v, ref.GalleryRef, w); err != nil {
				return nil, err
			}
			if err := s.checkDefaultSet(ctx, i, old); err != nil {
				return nil, err
			}
			if c := v.Cluster(); c != nil && c.Version < feature.ProvisionalImages {
				i.Provisional = false
			}
			var home gallery.RegionName
			if g := v.Gallery(ref.GalleryRef); g != nil && v.Region(g.Location) != nil {
				home = g.Location
			}
			err := setLocation(ctx, &i.Location, home)
			return &command.ImagePut{Image: *i, If: unchanged}, err
		},
	}, w, change)
}

// DeleteImage deletes a definition that has no versions.
func (s *Galleries) DeleteImage(ctx context.Context, ref gallery.ImageRef, w resource.Write) error {
	if err := checkGroup(s.o.State.View(), ref.GalleryRef, w); err != nil {
		return err
	}
	if _, err := s.PurgedWith(ctx, ref); err != nil {
		return err
	}
	return s.deleteIn(ctx, ref.GalleryRef, w, &command.ImageDelete{Ref: ref, If: precondition(w)})
}

// checkDefaultSet checks that the caller may use a new default encryption set. Publishers then need no right to it.
func (s *Galleries) checkDefaultSet(ctx context.Context, row, old *gallery.Image) error {
	set := row.Defaults.EncryptionSet
	if set == nil || old != nil && old.Defaults.UsesSet(*set) {
		return nil
	}
	return s.o.Access.Allowed(ctx, gallery.EncryptionSetType+"/read", set.Scope(), set.Scope())
}

// repeatsCreation reports whether writing row would leave the stored version as it is. It may retry a failed import.
func repeatsCreation(row, old *gallery.ImageVersion) bool {
	sameDisk := func(a, b gallery.VersionDisk) bool {
		return a.LUN == b.LUN && a.Disk == b.Disk && cmp.Or(a.HostCaching, b.HostCaching) == b.HostCaching
	}
	sameImport := func(a, b gallery.DiskImport) bool {
		return a.LUN == b.LUN && a.Same(&b.Import) && a.Options == b.Options && a.HostCaching == b.HostCaching
	}
	if !slices.EqualFunc(row.Disks, old.Disks, sameDisk) || !slices.EqualFunc(row.Imports, old.Imports, sameImport) {
		return false
	}
	rest := *row
	rest.Disks = old.Disks
	rest.Imports = old.Imports
	a, errA := command.Marshal(&rest)
	b, errB := command.Marshal(old)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}
