package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"loggia/gallery"
	"loggia/internal/signature"
	"loggia/transfer/manifest"
)

// maxWrapped limits a wrapped data key, in bytes. Both providers need about 100.
const maxWrapped = 4096

// validate checks the fields that a reader uses without a cluster, and limits the size of what the reader keeps in
// memory. The other settings are validated by the cluster that imports them.
func (e Entry) validate(k Key) error {
	present := map[Kind]bool{KindGallery: e.Gallery != nil, KindDefinition: e.Definition != nil,
		KindVersion: e.Version != nil, KindDataKey: e.DataKey != nil, KindHead: e.Head != nil}
	for _, kind := range kinds {
		if present[kind] != (kind == k.Kind) {
			return fmt.Errorf("it does not describe one %s", k.Kind)
		}
	}
	switch k.Kind {
	case KindGallery:
		return e.Gallery.validate()
	case KindDefinition:
		return e.Definition.validate()
	case KindVersion:
		return e.Version.validate(k)
	case KindDataKey:
		return e.DataKey.validate()
	}
	return e.Head.validate()
}

func validateID(what, id string) error {
	if !gallery.ValidID(id) {
		return fmt.Errorf("the %s %.40q is not a UUID", what, id)
	}
	return nil
}

func validateRegion(name gallery.RegionName) error {
	parsed, err := gallery.ParseRegionName(string(name))
	if err != nil || parsed != name {
		return fmt.Errorf("%.80q is not the name of a region", name)
	}
	return nil
}

// validate checks the key's name and the size of the wrapped key. The name becomes part of a Vault path, so it must not
// be able to select another path.
func (d *DataKey) validate() error {
	if d.KeyName == "" || gallery.KeyName("https://host/keys/"+d.KeyName) != d.KeyName {
		return fmt.Errorf("%.140q is not the name of a key", d.KeyName)
	}
	if d.Wrapped == "" || len(d.Wrapped) > maxWrapped {
		return fmt.Errorf("the wrapped key has %d bytes, but must have 1 to %d", len(d.Wrapped), maxWrapped)
	}
	return nil
}

func (g *Gallery) validate() error {
	if _, err := gallery.ParseGalleryName(g.Name); err != nil {
		return fmt.Errorf("%.100q is not the name of a gallery", g.Name)
	}
	group := gallery.GroupRef{Subscription: g.Subscription, Group: gallery.GroupName(g.ResourceGroup)}
	if _, err := gallery.ParseGroupName(string(group.Group)); err != nil {
		return fmt.Errorf("%.100q is not the name of a resource group", g.ResourceGroup)
	}
	return validateID("subscription", string(g.Subscription))
}

func (d *Definition) validate() error {
	if _, err := gallery.ParseImageRef(d.Subscription, d.Name); err != nil {
		return fmt.Errorf("%.200q is not GALLERY/IMAGE", d.Name)
	}
	if len(d.Channels) > gallery.MaxChannels {
		return fmt.Errorf("it has %d channels; the limit is %d", len(d.Channels), gallery.MaxChannels)
	}
	for _, c := range d.Channels {
		if err := c.validate(); err != nil {
			return err
		}
	}
	return cmp.Or(validateID("subscription", string(d.Subscription)), validateSet(d.DefaultEncryptionSet))
}

// validateSet checks the optional name of an encryption set.
func validateSet(name string) error {
	const anyID = "00000000-0000-4000-8000-000000000000"
	ref := gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: anyID, Group: gallery.DefaultGroup}, Name: name}
	if name != "" && ref.Validate() != nil {
		return fmt.Errorf("%.100q is not the name of an encryption set", name)
	}
	return nil
}

func (c Channel) validate() error {
	if _, err := gallery.ParseChannelName(c.Name); err != nil {
		return err
	}
	for region, versions := range c.Regional {
		if err := cmp.Or(validateRegion(region), validateStack(versions)); err != nil {
			return err
		}
	}
	return validateStack(c.Versions)
}

func validateStack(versions []string) error {
	const limit = gallery.MaxChannelDepth + 2*gallery.MaxTargetRegions // each region can keep two older versions
	if len(versions) > limit {
		return fmt.Errorf("a channel has %d versions; the limit is %d", len(versions), limit)
	}
	for _, number := range versions {
		if _, err := gallery.ParseVersion(number); err != nil {
			return fmt.Errorf("%.40q on a channel is not a version number", number)
		}
	}
	return nil
}

func (v *Version) validate(k Key) error {
	ref, err := gallery.ParseVersionRef(v.Subscription, v.Name)
	switch {
	case err != nil:
		return fmt.Errorf("%.200q is not GALLERY/IMAGE/VERSION", v.Name)
	case (ref.Kind == gallery.ArtifactApplication) != (v.App != nil):
		return errors.New("its name and its scripts disagree on whether it is an application")
	case v.Encrypted() != k.Sealed():
		return errors.New("its key and its disks disagree on whether it is encrypted")
	case len(v.Signatures) > gallery.MaxSignatures:
		return fmt.Errorf("it has %d signatures; the limit is %d", len(v.Signatures), gallery.MaxSignatures)
	case len(v.Regions) > gallery.MaxTargetRegions:
		return fmt.Errorf("it has %d regions; the limit is %d", len(v.Regions), gallery.MaxTargetRegions)
	case v.Revocation != nil && len(v.Revocation.Reason) > gallery.MaxRevocationReason:
		return fmt.Errorf("the reason of its revocation is longer than %d bytes", gallery.MaxRevocationReason)
	}
	for _, r := range v.Regions {
		if err := validateRegion(r.Name); err != nil {
			return err
		}
	}
	for _, s := range v.Signatures {
		if _, err := signature.ParseBundle(s.Bundle); err != nil {
			return fmt.Errorf("a signature is not valid: %w", err)
		}
	}
	return cmp.Or(validateID("subscription", string(v.Subscription)), validateSet(v.EncryptionSet), validateDisks(v.Disks))
}

func validateDisks(disks []Disk) error {
	if len(disks) == 0 {
		return errors.New("it has no disk")
	}
	previous := gallery.LUNOS - 1
	invalidStore := func(id gallery.StoreID) bool { return !gallery.ValidID(string(id)) }
	for _, d := range disks {
		switch {
		case d.LUN <= previous || d.LUN > gallery.MaxLUN:
			return fmt.Errorf("LUN %d is out of range or out of order", d.LUN)
		case d.Size < 1 || d.Size > manifest.MaxLength || d.Root.IsZero():
			return fmt.Errorf("the disk at LUN %d lacks a valid size or root", d.LUN)
		case !validDomain(d.Domain) || slices.ContainsFunc(d.Stores, invalidStore):
			return fmt.Errorf("the disk at LUN %d has an invalid domain or store", d.LUN)
		}
		previous = d.LUN
	}
	return nil
}
