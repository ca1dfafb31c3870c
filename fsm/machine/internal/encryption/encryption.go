// Package encryption applies the commands of encryption sets, and assigns their data keys to regions.
package encryption

import (
	"slices"
	"strings"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(encryptionSetPut),
	apply.Handle(encryptionSetDelete),
	apply.Handle(dataKeyReport),
}

func encryptionSetPut(e *apply.Entry, c *command.EncryptionSetPut) (*gallery.EncryptionSet, error) {
	in := c.Set
	name := in.Ref.String()
	row := gallery.EncryptionSet{Ref: in.Ref, Domain: in.Domain, Location: in.Location}
	if old := e.EncryptionSet(in.Ref); old != nil {
		row = *old
	} else if err := prepareNewEncryptionSet(e, &row); err != nil {
		return nil, apply.WithResource(err, name)
	}

	if err := apply.CheckPrecondition(c.If, name, row.ETag); err != nil {
		return nil, err
	}
	if in.Location != row.Location {
		return nil, apply.Fail(gallery.ErrImmutable, name, "the location cannot be changed")
	}

	rotated := in.KeyURL != row.KeyURL
	if rotated && row.KeyURL != "" && e.Knows(feature.RotationNotes) {
		e.AddNote("encryption key " + gallery.KeyName(in.KeyURL) + ": rewrap the data keys")
	}
	row.KeyURL = in.KeyURL
	row.AutoRotate = in.AutoRotate
	row.Tags = in.Tags
	row.Wire = in.Wire
	row.ETag = e.Index()
	if rotated {
		row.Revision = e.Index()
	}
	state.Put(e.Tx, &row)

	if rotated {
		editKeysWrappedBy(e.Tx, row.Ref, func(owner *gallery.EncryptionSet, k *gallery.RegionKey) bool {
			k.Error = ""
			k.ErrorNode = ""
			k.Unreadable = false
			return k.Wrapped.Ciphertext != "" || k.Region == owner.Location || regionKeyInUse(e.View, owner, k.Region)
		})
	}
	return e.EncryptionSet(row.Ref), nil
}

func prepareNewEncryptionSet(e *apply.Entry, row *gallery.EncryptionSet) error {
	switch sub := e.Subscription(row.Ref.Subscription); {
	case sub == nil:
		return apply.NotFound("subscription", row.Ref.Subscription)
	case sub.Tenant != row.Domain.Tenant() || e.EncryptionSetOfDomain(row.Domain) != nil:
		return apply.Invalid("", "domain", "must be a new domain of the subscription's tenant")
	case e.Region(row.Location) == nil:
		return apply.Invalid("", "location", "no region %q in this cluster", row.Location)
	case len(e.EncryptionSets(sub.ID)) >= gallery.MaxEncryptionSets:
		return apply.Fail(gallery.ErrQuota, "", "a subscription can have at most %d encryption sets", gallery.MaxEncryptionSets)
	}
	group, err := apply.EnsureGroup(e, row.Ref.GroupRef, row.Location, row.Ref.String())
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

func encryptionSetDelete(e *apply.Entry, c *command.EncryptionSetDelete) (*apply.None, error) {
	row := e.EncryptionSet(c.Ref)
	if row == nil {
		return nil, apply.NotFound("encryption set", c.Ref)
	}
	if err := apply.CheckPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	if err := checkSetUnused(e.View, row, ""); err != nil {
		return nil, err
	}
	removeSet(e.Tx, row)
	return nil, nil
}

// checkSetUnused fails if a version or image outside the given resource group uses the set.
func checkSetUnused(view *state.View, set *gallery.EncryptionSet, except gallery.GroupName) error {
	names := func(d gallery.DiskEncryption) bool { return d.Set.Equal(set.Ref) }
	for _, v := range view.EncryptedVersions(set.Ref.Subscription) {
		if !strings.EqualFold(v.ResourceGroup, string(except)) && slices.ContainsFunc(v.Encryption, names) {
			return apply.Fail(gallery.ErrInUse, set.Ref.String(),
				"version %s uses the encryption set; delete it first, and purge it if it is soft-deleted", v.Ref)
		}
	}
	return checkNotDefaultSet(view, set.Ref, except)
}

// CheckGroupSetsUnused fails if deleting a resource group would destroy the key of a version in another one.
func CheckGroupSetsUnused(view *state.View, group gallery.GroupRef) error {
	for _, set := range view.EncryptionSetsOfGroup(group) {
		if err := checkSetUnused(view, set, group.Group); err != nil {
			return err
		}
	}
	return nil
}

func SweepGroup(tx *state.Tx, group gallery.GroupRef, out *command.GroupDeleted) bool {
	for _, set := range tx.EncryptionSetsOfGroup(group) {
		if !apply.CountDeletion(out) {
			return false
		}
		removeSet(tx, tx.EncryptionSet(set.Ref)) // removing one set can change the next
	}
	return true
}

func removeSet(tx *state.Tx, set *gallery.EncryptionSet) {
	for _, u := range tx.Uploads() {
		if u.Domain == set.Domain && u.State == gallery.UploadOpen {
			replicas.AbandonUpload(tx, u)
		} else if u.Domain == set.Domain && u.Disk != "" {
			replicas.ReleaseDisk(tx, u.Disk)
		}
	}
	state.Delete(tx, set)
	identity.DropAssignments(tx, set.Ref.Scope())
	// If another set's data key was wrapped by this set and is still needed, its own set wraps it from here on.
	editKeysWrappedBy(tx, set.Ref, func(owner *gallery.EncryptionSet, k *gallery.RegionKey) bool {
		k.Set = owner.Ref
		return k.Region == owner.Location || tx.Region(owner.Location) == nil ||
			owner.KeyIn(owner.Location).Wrapped.Ciphertext == "" || regionKeyInUse(tx.View, owner, k.Region)
	})
}

// OnlyDataKeyIn reports whether removing a region would leave no usable copy of a set's data key.
func OnlyDataKeyIn(view *state.View, set *gallery.EncryptionSet, region gallery.RegionName) bool {
	regions := dataKeyRegions(view, set)
	usableElsewhere := func(other gallery.RegionName) bool {
		return other != region && (!apply.Knows(view, feature.KeyHealth) || !set.KeyIn(other).Unreadable && len(view.Nodes(other)) > 0)
	}
	return slices.Contains(regions, region) && !slices.ContainsFunc(regions, usableElsewhere)
}

// DropRegionKeys deletes a removed region's copies of the data keys, so that a new region of the same name does not
// need the old wrapping key. It keeps the last working copy.
func DropRegionKeys(tx *state.Tx, region gallery.RegionName) {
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

func dataKeyReport(e *apply.Entry, c *command.DataKeyReport) (*apply.None, error) {
	if err := apply.CheckNodeInRegion(e.View, c.Node, c.Region); err != nil {
		return nil, err
	}
	owner := e.EncryptionSetOfDomain(c.Domain)
	if owner == nil || owner.KeyIn(c.Region) == nil {
		return nil, apply.NotFound("data key", c.Domain)
	}

	row := *owner
	row.Keys = slices.Clone(row.Keys)
	k := row.KeyIn(c.Region)
	stale := k.Wrapped.Ciphertext != c.Previous
	if c.Wrapped.Ciphertext != "" {
		stale = stale || c.Wrapped.Revision != e.EncryptionSet(k.Set).Revision ||
			!row.Fingerprint.IsZero() && row.Fingerprint != c.Fingerprint
		row.Fingerprint = c.Fingerprint
		k.Wrapped = c.Wrapped
		if c.Previous != "" {
			k.Rotated = e.Now()
		}
	}
	if stale {
		return nil, apply.Fail(gallery.ErrConflict, row.Ref.String(), "the data key has changed since the node read it")
	}

	k.Error = c.Error
	k.ErrorNode = ""
	if c.Error != "" {
		k.ErrorNode = c.Node
	}
	k.Unreadable = c.Unreadable && c.Error != ""
	state.Put(e.Tx, &row)
	if !k.Unreadable && e.Knows(feature.KeylessReplicas) {
		replicas.KeyReturned(e.Tx, c.Region, row.Domain)
	}
	return nil, nil
}

// checkNotDefaultSet fails if the set is the default of an image outside the given resource group.
func checkNotDefaultSet(view *state.View, set gallery.EncryptionSetRef, except gallery.GroupName) error {
	for _, g := range view.Galleries(set.Subscription) {
		for _, image := range view.Images(g.Ref) {
			if image.Defaults.UsesSet(set) && !strings.EqualFold(image.ResourceGroup, string(except)) {
				return apply.Fail(gallery.ErrInUse, set.String(), "it is the default encryption set of image %s; "+
					"change that with loggia image update --default-encryption-set", image.Ref)
			}
		}
	}
	return nil
}
