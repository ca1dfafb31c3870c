package service

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func withDataKeys(v *state.View, row *gallery.EncryptionSet) resource.EncryptionSet {
	out := resource.EncryptionSet{EncryptionSet: *row}
	for _, owner := range v.EncryptionSets(row.Ref.Subscription) {
		for _, key := range owner.Keys {
			if key.Set.Equal(row.Ref) && v.Region(key.Region) != nil {
				out.DataKeys = append(out.DataKeys, resource.DataKey{RegionKey: key, Owner: owner.Ref})
			}
		}
	}
	return out
}

// EncryptionSets lists the encryption sets of a subscription by group and name.
func (s *Encryption) EncryptionSets(_ context.Context, sub gallery.SubscriptionID) (out []resource.EncryptionSet, _ error) {
	v := s.o.State.View()
	for _, row := range v.EncryptionSets(sub) {
		out = append(out, withDataKeys(v, row))
	}
	return out, nil
}

func (s *Encryption) EncryptionSet(_ context.Context, ref gallery.EncryptionSetRef) (resource.EncryptionSet, error) {
	v := s.o.State.View()
	row := v.EncryptionSet(ref)
	if row == nil {
		return resource.EncryptionSet{}, notFound("get encryption set", ref.String())
	}
	return withDataKeys(v, row), nil
}

// EncryptionSetUsers returns the sorted ARM ids of the versions that use a set and that the caller may read.
func (s *Encryption) EncryptionSetUsers(ctx context.Context, ref gallery.EncryptionSetRef) (ids []string, _ error) {
	for _, v := range s.o.State.View().EncryptedVersions(ref.Subscription) {
		if slices.ContainsFunc(v.Encryption, func(d gallery.DiskEncryption) bool { return d.Set.Equal(ref) }) &&
			s.o.Access.Allowed(ctx, versionType+"/read", v.Scope(), v.Scope()) == nil {
			ids = append(ids, v.Scope())
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// UpdateEncryptionSet creates or changes an encryption set.
func (s *Encryption) UpdateEncryptionSet(ctx context.Context, ref gallery.EncryptionSetRef, w resource.Write,
	change resource.Change[gallery.EncryptionSet]) (resource.EncryptionSet, error) {
	sub, err := s.directory.Subscription(ctx, ref.Subscription)
	if err != nil {
		return resource.EncryptionSet{}, err
	}
	row, err := update(ctx, s.core, target[gallery.EncryptionSet]{
		subscription: ref.Subscription,
		name:         ref.String(),
		blank:        gallery.EncryptionSet{Ref: ref, Domain: gallery.EncryptedDomain(sub.Tenant, uuid.NewString())},
		load:         func(v *state.View) *gallery.EncryptionSet { return v.EncryptionSet(ref) },
		meta:         func(row *gallery.EncryptionSet) (uint64, gallery.RegionName) { return row.ETag, row.Location },
		command: func(v *state.View, row, old *gallery.EncryptionSet, unchanged command.Precondition) (command.Command, error) {
			if old == nil && v.Region(row.Location) != nil { // apply refuses an unknown region
				if err := s.o.Keys.CheckNewSet(ctx, row.Location); err != nil {
					return nil, err
				}
			}
			row.Keys = nil // apply keeps its own
			return &command.EncryptionSetPut{Set: *row, If: unchanged}, nil
		},
	}, w, change)
	if err != nil {
		return resource.EncryptionSet{}, err
	}
	return withDataKeys(s.o.State.View(), &row), nil
}

// DeleteEncryptionSet deletes an encryption set that no version uses.
func (s *Encryption) DeleteEncryptionSet(ctx context.Context, ref gallery.EncryptionSetRef, w resource.Write) error {
	_, err := s.submit(ctx, w, &command.EncryptionSetDelete{Ref: ref, If: precondition(w)})
	return err
}

// CheckEncryptionSets checks that the caller may use the sets that a version names and did not name before.
// The image's default set, or else the inherited one, needs no right.
func (s *Encryption) CheckEncryptionSets(ctx context.Context, row *gallery.ImageVersion, before []gallery.DiskEncryption) error {
	v := s.o.State.View()
	for _, d := range row.Encryption {
		if v.EncryptionSetIsGiven(row.Ref, d.Set) ||
			slices.ContainsFunc(before, func(old gallery.DiskEncryption) bool { return old.Set.Equal(d.Set) }) {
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
	before := old
	if w.Replaces != "" {
		before = v.Version(row.Ref)
	}
	if err := s.CheckEncryptionSets(ctx, row, cmp.Or(before, &gallery.ImageVersion{}).Encryption); err != nil {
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
		row.Imports = append(row.Imports, gallery.DiskImport{
			LUN:         d.LUN,
			HostCaching: d.HostCaching,
			Import:      gallery.Import{ID: gallery.ImportID(uuid.NewString()), Source: d.Disk},
		})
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
