package encryption

import (
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

const encryptionField = apply.TargetsField + ".encryption"

// AssignKeys checks the encryption of a version and gives each of its regions a copy of the data keys.
func AssignKeys(tx *state.Tx, row, old *gallery.ImageVersion) error {
	if !row.Encrypted() && (old == nil || !old.Encrypted()) {
		return nil
	}

	var luns []int
	for _, d := range row.Disks {
		luns = append(luns, d.LUN)
	}
	for _, i := range row.Imports {
		luns = append(luns, i.LUN)
	}
	if err := CheckSets(tx.View, row, luns); err != nil {
		return err
	}

	type regionOfDomain struct {
		domain gallery.Domain
		region gallery.RegionName
	}
	assigned := map[regionOfDomain]bool{}
	for _, lun := range luns {
		home, encrypted := row.EncryptionSet(row.Location, lun)
		for _, t := range row.Publishing.TargetRegions {
			if encryptionChanged(row, old, t.Region, lun) || encryptionChanged(row, old, row.Location, lun) {
				return &gallery.Error{
					Kind:    gallery.ErrImmutable,
					Field:   encryptionField,
					Message: "cannot be changed after creation; create a new version",
				}
			}
			set, ok := row.EncryptionSet(t.Region, lun)
			if ok != encrypted {
				return apply.Invalid("", encryptionField, "regions %s and %s must encrypt the same disks", row.Location, t.Region)
			}
			if !encrypted {
				continue
			}

			owner := tx.EncryptionSet(home)
			if err := checkDataKeyExists(tx.View, owner); err != nil && old == nil {
				return err
			}
			at := regionOfDomain{owner.Domain, t.Region}
			if k := owner.KeyIn(t.Region); k == nil || !k.Set.Equal(set) {
				// If two keys wrapped the same data key, revoking one of them would protect nothing.
				if k != nil && (assigned[at] || regionKeyInUse(tx.View, owner, t.Region)) {
					return apply.Invalid("", encryptionField, "disks of encryption set %s already use %s in region %s; "+
						"name that set there, or another set in %s", home, k.Set, t.Region, row.Location)
				}
				assignRegionKey(tx, owner, t.Region, set)
			}
			assigned[at] = true
		}
	}
	return nil
}

func CheckSets(view *state.View, row *gallery.ImageVersion, luns []int) error {
	if row.Ref.Kind == gallery.ArtifactApplication || row.Publishing.ReplicationMode == gallery.ReplicationShallow {
		return apply.Invalid("", encryptionField, "application versions and versions with Shallow replication cannot be encrypted")
	}
	seen := map[gallery.DiskEncryption]bool{}
	for _, d := range row.Encryption {
		if d.Set.Subscription != row.Ref.Subscription || view.EncryptionSet(d.Set) == nil {
			return apply.Invalid("", encryptionField, "no encryption set %s in the version's subscription", d.Set)
		}
		if err := apply.CheckGroupNotDeleting(view, d.Set.GroupRef); err != nil {
			return err
		}
		disk := gallery.DiskEncryption{Region: d.Region, LUN: d.LUN}
		if seen[disk] || !slices.Contains(luns, d.LUN) {
			return apply.Invalid("", encryptionField, "LUN %d must be a disk of the version and appear once per region", d.LUN)
		}
		seen[disk] = true
	}
	return nil
}

func encryptionChanged(row, old *gallery.ImageVersion, region gallery.RegionName, lun int) bool {
	if old == nil {
		return false
	}
	before, _ := old.EncryptionSet(region, lun)
	after, _ := row.EncryptionSet(region, lun)
	if before.Equal(after) {
		return false
	}
	_, wasTarget := old.Publishing.Target(region)
	return wasTarget || region == old.Location
}

// regionKeyInUse reports whether a region holds, or is about to receive, a disk in the domain of owner.
func regionKeyInUse(view *state.View, owner *gallery.EncryptionSet, region gallery.RegionName) bool {
	for _, v := range view.EncryptedVersions(owner.Ref.Subscription) {
		inDomain := func(d gallery.DiskEncryption) bool { return d.Region == v.Location && d.Set.Equal(owner.Ref) }
		if _, ok := v.Publishing.Target(region); ok && slices.ContainsFunc(v.Encryption, inDomain) {
			return true
		}
	}
	return slices.ContainsFunc(view.ReplicasOfRegion(region), func(r *gallery.Replica) bool { return r.Domain == owner.Domain })
}

// assignRegionKey asks a region to wrap the data key of owner with the key of set.
func assignRegionKey(tx *state.Tx, owner *gallery.EncryptionSet, region gallery.RegionName, set gallery.EncryptionSetRef) {
	row := *owner
	row.Keys = slices.Clone(row.Keys)
	if row.KeyIn(region) == nil {
		row.Keys = append(row.Keys, gallery.RegionKey{Region: region})
	}
	k := row.KeyIn(region)
	k.Set = set
	k.Error = ""
	k.ErrorNode = ""
	state.Put(tx, &row)
}

// AssignUploadKey gives the region that receives an encrypted upload a copy of the data key.
func AssignUploadKey(tx *state.Tx, domain gallery.Domain, region gallery.RegionName) error {
	if !domain.Encrypted() {
		return nil
	}
	owner := tx.EncryptionSetOfDomain(domain)
	if owner == nil {
		return apply.NotFound("encryption set", domain)
	}
	if err := checkDataKeyExists(tx.View, owner); err != nil {
		return err
	}
	if owner.KeyIn(region) == nil {
		assignRegionKey(tx, owner, region, owner.Ref)
	}
	return nil
}

// dataKeyRegions returns the regions of the cluster that hold the data key of a set.
func dataKeyRegions(view *state.View, set *gallery.EncryptionSet) (regions []gallery.RegionName) {
	for _, k := range set.Keys {
		if k.Wrapped.Ciphertext != "" && view.Region(k.Region) != nil {
			regions = append(regions, k.Region)
		}
	}
	return regions
}

// checkDataKeyExists fails if the data key of a set was lost with a region.
func checkDataKeyExists(view *state.View, set *gallery.EncryptionSet) error {
	if !set.Fingerprint.IsZero() && len(dataKeyRegions(view, set)) == 0 {
		return apply.Fail(gallery.ErrNotAllowed, set.Ref.String(),
			"every region that held the data key of this encryption set was removed; create a new set")
	}
	return nil
}

// CheckRequired refuses a write that adds plaintext to an image that requires encryption: a new or restored
// version, or the retry of a failed import. Versions that predate the requirement can still be changed.
func CheckRequired(image *gallery.Image, row, old *gallery.ImageVersion, restore bool) error {
	if old == nil || restore || row.Importing() && !old.Importing() {
		return image.CheckEncryption(row)
	}
	return nil
}
