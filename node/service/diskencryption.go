package service

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/fsm/state"
	"loggia/gallery"
)

// CheckEncryptionSets checks that the caller may use the sets that a version names and did not name before.
// The image's default set needs no right.
func (s *Encryption) CheckEncryptionSets(ctx context.Context, row *gallery.ImageVersion, before []gallery.DiskEncryption) error {
	image := cmp.Or(s.o.State.View().Image(row.Ref.ImageRef), &gallery.Image{})
	for _, d := range row.Encryption {
		if image.Defaults.UsesSet(d.Set) || slices.ContainsFunc(before, func(old gallery.DiskEncryption) bool { return old.Set.Equal(d.Set) }) {
			continue
		}
		if d.Set.Subscription != row.Ref.Subscription {
			return errorf(gallery.ErrInvalid, "The encryption set '%s' must be in the version's subscription.", d.Set.Scope())
		}
		if err := s.o.Access.Allowed(ctx, gallery.EncryptionSetType+"/read", d.Set.Scope(), d.Set.Scope()); err != nil {
			return err
		}
	}
	return nil
}

// prepareEncryption completes the encryption of a version whose regions are final.
func (s *Encryption) prepareEncryption(ctx context.Context, v *state.View, w resource.Write, row, old *gallery.ImageVersion) error {
	if err := s.CheckEncryptionSets(ctx, row, cmp.Or(old, &gallery.ImageVersion{}).Encryption); err != nil {
		return err
	}
	for i := range row.Encryption {
		d := &row.Encryption[i]
		d.Region = cmp.Or(d.Region, row.Location)
		if set := v.EncryptionSet(d.Set); set != nil {
			d.Set = set.Ref
		} else if !w.DryRun {
			return errorf(gallery.ErrInvalid, "The encryption set '%s' does not exist.", d.Set.Scope())
		}
	}
	inheritEncryption(v, row)
	if old != nil {
		return nil
	}
	return copyIntoDomains(v, row)
}

// inheritEncryption drops the entries of removed regions. A region without entries gets the set that already wraps
// the data key there, or else the set of the version's location.
func inheritEncryption(v *state.View, row *gallery.ImageVersion) {
	byRegion := map[gallery.RegionName][]gallery.DiskEncryption{}
	for _, d := range row.Encryption {
		byRegion[d.Region] = append(byRegion[d.Region], d)
	}
	home := byRegion[row.Location]
	row.Encryption = slices.Clone(home)
	for _, t := range row.Publishing.TargetRegions {
		if t.Region == row.Location {
			continue
		}
		if own := byRegion[t.Region]; own != nil {
			row.Encryption = append(row.Encryption, own...)
			continue
		}
		for _, d := range home {
			if owner := v.EncryptionSet(d.Set); owner != nil && owner.KeyIn(t.Region) != nil {
				d.Set = owner.KeyIn(t.Region).Set
			}
			d.Region = t.Region
			row.Encryption = append(row.Encryption, d)
		}
	}
}

// copyIntoDomains replaces each disk that is not in the domain of its encryption set by an import, which encrypts a copy.
func copyIntoDomains(v *state.View, row *gallery.ImageVersion) error {
	var ready []gallery.VersionDisk
	for _, d := range row.Disks {
		disk := v.Disk(d.Disk)
		if disk == nil || disk.Domain == v.DiskDomain(row, d.LUN, gallery.DomainOf(disk.Domain.Tenant())) {
			ready = append(ready, d)
			continue
		}
		row.Imports = append(row.Imports, gallery.DiskImport{LUN: d.LUN, HostCaching: d.HostCaching,
			Import: gallery.Import{ID: gallery.ImportID(uuid.NewString()), Source: d.Disk}})
	}
	if len(ready) < len(row.Disks) {
		row.Disks = ready
		slices.SortFunc(row.Imports, func(a, b gallery.DiskImport) int { return cmp.Compare(a.LUN, b.LUN) })
	}
	for _, i := range row.Imports {
		if disk := v.Disk(i.Source); disk != nil && disk.Domain.Encrypted() && row.EncryptionSetID(i.LUN) == "" {
			return errorf(gallery.ErrNotAllowed, "The source is encrypted, so the new version needs an encryption set too.")
		}
	}
	return nil
}

func anyEncrypted(v *state.View, disks []gallery.VersionDisk) bool {
	return slices.ContainsFunc(disks, func(d gallery.VersionDisk) bool {
		disk := v.Disk(d.Disk)
		return disk != nil && disk.Domain.Encrypted()
	})
}
