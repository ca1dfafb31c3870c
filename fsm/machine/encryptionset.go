package machine

import (
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func encryptionSetPut(e *entry, c *command.EncryptionSetPut) (*gallery.EncryptionSet, error) {
	in := c.Set
	name := in.Ref.String()
	row := gallery.EncryptionSet{Ref: in.Ref, Domain: in.Domain, Location: in.Location}
	if old := e.EncryptionSet(in.Ref); old != nil {
		row = *old
	} else if err := prepareNewEncryptionSet(e, &row); err != nil {
		return nil, withResource(err, name)
	}
	if err := checkPrecondition(c.If, name, row.ETag); err != nil {
		return nil, err
	}
	if in.Location != row.Location {
		return nil, fail(gallery.ErrImmutable, name, "the location cannot be changed")
	}
	rotated := in.KeyURL != row.KeyURL
	row.KeyURL, row.AutoRotate, row.Tags, row.Wire, row.ETag = in.KeyURL, in.AutoRotate, in.Tags, in.Wire, e.Index()
	if rotated {
		row.Revision = e.Index()
	}
	state.Put(e.Tx, &row)
	if rotated {
		editKeysWrappedBy(e.Tx, row.Ref, func(owner *gallery.EncryptionSet, k *gallery.RegionKey) bool {
			k.Error, k.ErrorNode, k.Unreadable = "", "", false
			return k.Wrapped.Ciphertext != "" || k.Region == owner.Location || regionKeyInUse(e.View, owner, k.Region)
		})
	}
	return e.EncryptionSet(row.Ref), nil
}

func prepareNewEncryptionSet(e *entry, row *gallery.EncryptionSet) error {
	switch sub := e.Subscription(row.Ref.Subscription); {
	case sub == nil:
		return notFound("subscription", row.Ref.Subscription)
	case sub.Tenant != row.Domain.Tenant() || e.EncryptionSetOfDomain(row.Domain) != nil:
		return invalid("", "domain", "must be a new domain of the subscription's tenant")
	case e.Region(row.Location) == nil:
		return invalid("", "location", "no region %q in this cluster", row.Location)
	case len(e.EncryptionSets(sub.ID)) >= gallery.MaxEncryptionSets:
		return fail(gallery.ErrQuota, "", "a subscription can have at most %d encryption sets", gallery.MaxEncryptionSets)
	}
	group, err := ensureGroup(e, row.Ref.GroupRef, row.Location, row.Ref.String())
	if err != nil {
		return err
	}
	row.Ref.GroupRef = group.Ref
	row.Keys = []gallery.RegionKey{{Region: row.Location, Set: row.Ref}}
	return nil
}

// editKeysWrappedBy calls edit for every copy of a data key that a set wraps, and drops those for which it returns false.
func editKeysWrappedBy(tx *state.Tx, ref gallery.EncryptionSetRef, edit func(*gallery.EncryptionSet, *gallery.RegionKey) bool) {
	for _, owner := range tx.EncryptionSets(ref.Subscription) {
		row := *owner
		row.Keys = nil
		for _, k := range owner.Keys {
			if !k.Set.Equal(ref) || edit(owner, &k) {
				row.Keys = append(row.Keys, k)
			}
		}
		if !slices.Equal(row.Keys, owner.Keys) {
			state.Put(tx, &row)
		}
	}
}

func encryptionSetDelete(e *entry, c *command.EncryptionSetDelete) (*none, error) {
	row := e.EncryptionSet(c.Ref)
	if row == nil {
		return nil, notFound("encryption set", c.Ref)
	}
	if err := checkPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	if err := checkEncryptionSetUnused(e.View, row, ""); err != nil {
		return nil, err
	}
	removeEncryptionSet(e.Tx, row)
	return nil, nil
}

// checkEncryptionSetUnused fails if a version or image outside the given resource group uses the set.
func checkEncryptionSetUnused(view *state.View, set *gallery.EncryptionSet, except gallery.GroupName) error {
	names := func(d gallery.DiskEncryption) bool { return d.Set.Equal(set.Ref) }
	for _, v := range view.EncryptedVersions(set.Ref.Subscription) {
		if !strings.EqualFold(v.ResourceGroup, string(except)) && slices.ContainsFunc(v.Encryption, names) {
			return fail(gallery.ErrInUse, set.Ref.String(), "version %s uses the encryption set; delete it first, and purge it if it is soft-deleted", v.Ref)
		}
	}
	return checkNotDefaultSet(view, set.Ref, except)
}

// checkGroupEncryptionSetsUnused fails if deleting a resource group would destroy the key of a version in another one.
func checkGroupEncryptionSetsUnused(view *state.View, group gallery.GroupRef) error {
	for _, set := range view.EncryptionSetsOfGroup(group) {
		if err := checkEncryptionSetUnused(view, set, group.Group); err != nil {
			return err
		}
	}
	return nil
}

func sweepEncryptionSets(tx *state.Tx, group gallery.GroupRef, out *command.GroupDeleted) bool {
	for _, set := range tx.EncryptionSetsOfGroup(group) {
		if !countDeletion(out) {
			return false
		}
		removeEncryptionSet(tx, tx.EncryptionSet(set.Ref)) // removing one set can change the next
	}
	return true
}

func removeEncryptionSet(tx *state.Tx, set *gallery.EncryptionSet) {
	for _, u := range tx.Uploads() {
		if u.Domain == set.Domain && u.State == gallery.UploadOpen {
			abandonUpload(tx, u)
		} else if u.Domain == set.Domain && u.Disk != "" {
			releaseDisk(tx, u.Disk)
		}
	}
	state.Delete(tx, set)
	dropAssignments(tx, set.Ref.Scope())
	// If another set's data key was wrapped by this set and is still needed, its own set wraps it from here on.
	editKeysWrappedBy(tx, set.Ref, func(owner *gallery.EncryptionSet, k *gallery.RegionKey) bool {
		k.Set = owner.Ref
		return k.Region == owner.Location || tx.Region(owner.Location) == nil ||
			owner.KeyIn(owner.Location).Wrapped.Ciphertext == "" || regionKeyInUse(tx.View, owner, k.Region)
	})
}

// onlyDataKeyIn reports whether removing a region would leave no usable copy of a set's data key.
func onlyDataKeyIn(view *state.View, set *gallery.EncryptionSet, region gallery.RegionName) bool {
	regions := dataKeyRegions(view, set)
	usableElsewhere := func(other gallery.RegionName) bool {
		return other != region && (!knows(view, feature.KeyHealth) || !set.KeyIn(other).Unreadable && len(view.Nodes(other)) > 0)
	}
	return slices.Contains(regions, region) && !slices.ContainsFunc(regions, usableElsewhere)
}

// dropRegionKeys deletes a removed region's copies of the data keys, so that a new region of the same name does not
// need the old wrapping key. It keeps the last working copy.
func dropRegionKeys(tx *state.Tx, region gallery.RegionName) {
	worksElsewhere := func(k gallery.RegionKey) bool {
		return k.Region != region && k.Wrapped.Ciphertext != "" && k.Error == "" && tx.Region(k.Region) != nil
	}
	for _, owner := range tx.EncryptionSets("") {
		if owner.KeyIn(region) == nil || !slices.ContainsFunc(owner.Keys, worksElsewhere) {
			continue
		}
		row := *owner
		row.Keys = slices.DeleteFunc(slices.Clone(owner.Keys), func(k gallery.RegionKey) bool { return k.Region == region })
		if region == owner.Location || regionKeyInUse(tx.View, owner, region) { // soft-deleted versions keep their targets
			row.Keys = append(row.Keys, gallery.RegionKey{Region: region, Set: owner.KeyIn(region).Set})
		}
		state.Put(tx, &row)
	}
}

func dataKeyReport(e *entry, c *command.DataKeyReport) (*none, error) {
	if err := checkNodeInRegion(e.View, c.Node, c.Region); err != nil {
		return nil, err
	}
	owner := e.EncryptionSetOfDomain(c.Domain)
	if owner == nil || owner.KeyIn(c.Region) == nil {
		return nil, notFound("data key", c.Domain)
	}
	row := *owner
	row.Keys = slices.Clone(row.Keys)
	k := row.KeyIn(c.Region)
	stale := k.Wrapped.Ciphertext != c.Previous
	if c.Wrapped.Ciphertext != "" {
		stale = stale || c.Wrapped.Revision != e.EncryptionSet(k.Set).Revision ||
			!row.Fingerprint.IsZero() && row.Fingerprint != c.Fingerprint
		row.Fingerprint, k.Wrapped = c.Fingerprint, c.Wrapped
		if c.Previous != "" {
			k.Rotated = e.Now()
		}
	}
	if stale {
		return nil, fail(gallery.ErrConflict, row.Ref.String(), "the data key has changed since the node read it")
	}
	if k.Error, k.ErrorNode = c.Error, ""; c.Error != "" {
		k.ErrorNode = c.Node
	}
	k.Unreadable = c.Unreadable && c.Error != ""
	state.Put(e.Tx, &row)
	return nil, nil
}
