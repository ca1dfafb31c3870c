package state

import (
	"slices"
	"strings"

	"loggia/gallery"
)

var encryptionSets = &table[gallery.EncryptionSet]{name: "encryptionSet",
	key:     func(s *gallery.EncryptionSet) []byte { return encryptionSetKey(s.Ref) },
	indexes: []index[gallery.EncryptionSet]{one("domain", false, func(s *gallery.EncryptionSet) []byte { return key(s.Domain) })}}

func encryptionSetKey(ref gallery.EncryptionSetRef) []byte {
	return text(groupKey(ref.GroupRef), strings.ToLower(ref.Name))
}

// EncryptionSet returns an encryption set, or nil.
func (v *View) EncryptionSet(ref gallery.EncryptionSetRef) *gallery.EncryptionSet {
	return find(v, encryptionSets, encryptionSetKey(ref))
}

// EncryptionSetOfDomain returns the set that owns a domain, or nil.
func (v *View) EncryptionSetOfDomain(domain gallery.Domain) *gallery.EncryptionSet {
	if rows := list(v, encryptionSets, "domain", key(domain)); len(rows) > 0 {
		return rows[0]
	}
	return nil
}

// EncryptionSets returns the sets of a subscription by group and name, or all sets if it is empty.
func (v *View) EncryptionSets(sub gallery.SubscriptionID) []*gallery.EncryptionSet {
	if sub == "" {
		return list(v, encryptionSets, "id", nil)
	}
	return list(v, encryptionSets, "id", key(sub))
}

// EncryptionSetsOfGroup returns the sets of a resource group.
func (v *View) EncryptionSetsOfGroup(ref gallery.GroupRef) []*gallery.EncryptionSet {
	return list(v, encryptionSets, "id", groupKey(ref))
}

// EncryptedVersions returns the encrypted versions of a subscription, including soft-deleted ones.
// Only they can use its encryption sets.
func (v *View) EncryptedVersions(sub gallery.SubscriptionID) (out []*gallery.ImageVersion) {
	for _, row := range list(v, versions, "id", key(sub)) {
		if row.Encrypted() {
			out = append(out, row)
		}
	}
	for _, d := range list(v, deletedVersions, "id", key(sub)) {
		if d.Version.Encrypted() {
			out = append(out, &d.Version)
		}
	}
	return out
}

// DiskDomain returns the domain that a disk of the version must be in. plain is the domain of its gallery.
func (v *View) DiskDomain(version *gallery.ImageVersion, lun int, plain gallery.Domain) gallery.Domain {
	ref, encrypted := version.EncryptionSet(version.Location, lun)
	if !encrypted {
		return plain
	}
	if set := v.EncryptionSet(ref); set != nil {
		return set.Domain
	}
	return "" // matches no disk
}

// UnreadableKeys returns the sets whose data key a node of the region cannot unwrap.
func (v *View) UnreadableKeys(region gallery.RegionName) (out []*gallery.EncryptionSet) {
	for _, set := range v.EncryptionSets("") {
		if key := set.KeyIn(region); key != nil && key.Unreadable {
			out = append(out, set)
		}
	}
	return out
}

// keyFault returns why the region of an encrypted replica cannot decrypt it, or "".
func (v *View) keyFault(r *gallery.Replica) string {
	if !r.Domain.Encrypted() {
		return ""
	}
	if set := v.EncryptionSetOfDomain(r.Domain); set != nil {
		if key := set.KeyIn(r.Key.Region); key != nil && key.Unreadable {
			return key.Error
		}
	}
	return ""
}

// EncryptionSetDeleted reports whether a domain belongs to an encryption set that no longer exists. No set gets that domain again.
func (v *View) EncryptionSetDeleted(domain gallery.Domain) bool {
	return domain.Encrypted() && v.EncryptionSetOfDomain(domain) == nil
}

// RepositoryUnused reports whether a repository belongs to a deleted encryption set, and the state knows of no data, writer
// or pending work in it. Only a listing of the store can tell whether it is empty.
func (v *View) RepositoryUnused(k gallery.RepositoryKey) bool {
	if !v.EncryptionSetDeleted(k.Domain) {
		return false
	}
	r := v.Repository(k)
	if len(r.Segments) > 0 || r.Condemned != nil || r.Unsure || r.Repair != nil {
		return false
	}
	replica := func(r *gallery.Replica) bool { return r.Repository() == k }
	upload := func(u *gallery.Upload) bool { return u.State == gallery.UploadOpen && u.Repository() == k }
	kept := func(t *gallery.Tombstone) bool { return t.Kept }
	return !slices.ContainsFunc(v.ReplicasOfStore(k.Store), replica) && !slices.ContainsFunc(v.Uploads(), upload) &&
		!slices.ContainsFunc(v.Tombstones(k), kept)
}
