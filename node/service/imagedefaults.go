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
)

// checkDefaultSet checks that the caller may use a new default encryption set. Publishers then need no right to it.
func (s *Galleries) checkDefaultSet(ctx context.Context, row, old *gallery.Image) error {
	set := row.Defaults.EncryptionSet
	if set == nil || old != nil && old.Defaults.UsesSet(*set) {
		return nil
	}
	return s.o.Access.Allowed(ctx, gallery.EncryptionSetType+"/read", set.Scope(), set.Scope())
}

// fillFromDefaults completes a new version from its image's defaults.
func fillFromDefaults(ctx context.Context, v *state.View, row *gallery.ImageVersion) {
	if image := v.Image(row.Ref.ImageRef); image != nil {
		image.Defaults.Fill(row, resource.CallerOf(ctx).NameRegion())
	}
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
	rest.Disks, rest.Imports = old.Disks, old.Imports
	a, errA := command.Marshal(&rest)
	b, errB := command.Marshal(old)
	return errA == nil && errB == nil && bytes.Equal(a, b)
}
