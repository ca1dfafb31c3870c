package rescue

import (
	"fmt"
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/node/data/catalog"
)

// Region returns the region in which latest and channels are resolved: that of the first store with a catalog.
func (inv *Inventory) Region() gallery.RegionName {
	for _, c := range inv.Catalogs {
		if c.Region != "" {
			return c.Region
		}
	}
	return ""
}

// Resolve returns the version that GALLERY/IMAGE and a selector name. latest and channels skip the versions that Check
// refuses, and fail for a definition that is in doubt unless AllowIncomplete is set. skipped lists a channel's newer
// versions that the region's stores do not hold. subscription may be empty.
func (inv *Inventory) Resolve(subscription, image string, s gallery.Selector) (v *Version, skipped []string, err error) {
	inImage := func(v *Version) bool { return strings.EqualFold(v.Parent(), image) }
	owner, err := inv.Subscription(subscription, inImage)
	if err != nil {
		return nil, nil, err
	}
	ref, err := gallery.ParseImageRef(owner, image)
	if err != nil {
		return nil, nil, err
	}
	name := image + "/" + s.String()
	switch {
	case owner == "":
	case s.Number != nil:
		v = inv.versions[nameKey(gallery.VersionRef{ImageRef: ref, Version: *s.Number})]
	case s.Channel != "":
		return inv.resolveChannel(ref, s.Channel, name)
	default:
		return inv.resolveLatest(ref, name)
	}
	if v == nil {
		return nil, nil, inv.notFound(name, "the stores hold no such version")
	}
	return v, nil, nil
}

// checkAliases refuses latest and the channels of a definition that is in doubt.
func (inv *Inventory) checkAliases(image gallery.ImageRef, name string) error {
	doubt := inv.doubtful[image.Fold()]
	if doubt == "" || inv.AllowIncomplete {
		return nil
	}
	return doubtError(name, doubt, "name a version number, or add --allow-incomplete")
}

func (inv *Inventory) resolveLatest(image gallery.ImageRef, name string) (*Version, []string, error) {
	if err := inv.checkAliases(image, name); err != nil {
		return nil, nil, err
	}
	if locked := inv.lockedVersionsOf(image); locked != nil && !inv.AllowIncomplete {
		return nil, nil, &gallery.Error{
			Kind:     gallery.ErrKeyUnavailable,
			Resource: name,
			Message: "the latest version may be " +
				"an encrypted one: " + locked.Reason + "; or name a version number, or add --allow-incomplete",
		}
	}

	inRegion := inv.regionFilter(image)
	for _, v := range slices.Backward(inv.byImage[image.Fold()]) {
		if v.damaged || inv.lostIn[v.from.key.Domain.Tenant()] {
			return nil, nil, damageError(name, "a damaged entry may be that of the latest version; name a version number")
		}
		if v.State() == StateOK && !v.ExcludedIn(inv.Region()) && inRegion(v) {
			return v, nil, nil
		}
	}
	return nil, nil, inv.notFound(name, "every version in region "+string(inv.Region())+" is revoked, deleted or excluded from latest")
}

// regionFilter returns a function that reports whether the first store's region served a version of a definition. If that
// region had no version of it, the function accepts those of all stores.
func (inv *Inventory) regionFilter(image gallery.ImageRef) func(*Version) bool {
	region := inv.Region()
	heldThere := func(d catalog.Disk) bool {
		return slices.ContainsFunc(inv.Catalogs, func(c *Catalog) bool {
			return c.Region == region && (c.id == "" || slices.Contains(d.Stores, c.id))
		})
	}
	served := func(v *Version) bool {
		targeted := len(v.Regions) == 0 || slices.ContainsFunc(v.Regions, func(r catalog.Region) bool { return r.Name == region })
		return targeted && slices.ContainsFunc(v.Disks, heldThere)
	}
	if !slices.ContainsFunc(inv.byImage[image.Fold()], served) {
		return func(*Version) bool { return true }
	}
	return served
}

// lockedVersionsOf returns a domain without its key in which a definition may have versions, or nil.
func (inv *Inventory) lockedVersionsOf(image gallery.ImageRef) *Locked {
	versions := inv.byImage[image.Fold()]
	if len(versions) == 0 {
		return nil
	}
	// An entry of release 0.7.0 does not list the definition's encrypted domains, and its head has no groups.
	definition := inv.definitions[image.Fold()]
	listsDomains := definition.entry != nil && definition.from.in.head != nil && len(definition.from.in.head.Groups) > 0
	for i, locked := range inv.Locked {
		sameTenant := locked.Domain.Tenant() == versions[0].from.key.Domain.Tenant()
		if sameTenant && (!listsDomains || slices.Contains(definition.entry.EncryptedDomains, locked.Domain)) {
			return &inv.Locked[i]
		}
	}
	return nil
}

func (inv *Inventory) resolveChannel(image gallery.ImageRef, channel gallery.ChannelName,
	name string) (v *Version, skipped []string, err error) {
	if err := inv.checkAliases(image, name); err != nil {
		return nil, nil, err
	}
	definition := inv.definitions[image.Fold()]
	if definition.entry == nil || definition.doubt != "" {
		return nil, nil, damageError(name, "the entry with the image's channels is damaged or missing; name a version number")
	}
	i := slices.IndexFunc(definition.entry.Channels, func(c catalog.Channel) bool { return c.Name == string(channel) })
	if i < 0 {
		return nil, nil, &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: name,
			Message:  "the image has no such channel; see loggia rescue list",
		}
	}

	inRegion := inv.regionFilter(image)
	var refusal error
	for _, number := range definition.entry.Channels[i].In(inv.Region()) {
		v = inv.numbered(image, number)
		switch {
		case v == nil && inv.mayHide(definition.from.key.Domain.Tenant()):
			return nil, nil, inv.notFound(name, "it names version "+number+", which has no readable entry")
		case v == nil, v.State() == StateOK && !inRegion(v):
			skipped = append(skipped, number)
		case v.State() == StateOK:
			return v, skipped, nil
		case v.damaged:
			return nil, nil, v.Check(Permit{})
		case refusal == nil && v.Revocation != nil:
			refusal = &gallery.Error{
				Kind:     gallery.ErrRevoked,
				Resource: name,
				Message:  fmt.Sprintf("version %s was revoked, and the stores hold no earlier one: %s", number, v.Revocation.Reason),
			}
		}
	}
	if refusal != nil {
		return nil, nil, refusal
	}
	return nil, nil, inv.notFound(name, "the stores hold no version of this channel")
}

// numbered returns the version with a number from a channel, or nil.
func (inv *Inventory) numbered(image gallery.ImageRef, number string) *Version {
	parsed, _ := gallery.ParseVersion(number) // checked by Decode
	return inv.versions[nameKey(gallery.VersionRef{ImageRef: image, Version: parsed})]
}

// mayHide reports whether the stores have an entry of a tenant's version that cannot be read.
func (inv *Inventory) mayHide(tenant gallery.TenantID) bool {
	return inv.lostIn[tenant] || slices.ContainsFunc(inv.Locked, func(l Locked) bool { return l.Domain.Tenant() == tenant })
}

// notFound returns the error for a name that was not found. Its kind is ErrNotFound only if every entry could be read.
// Otherwise the error says that the entry may be encrypted, damaged or missing from an incomplete catalog.
func (inv *Inventory) notFound(name, message string) error {
	switch {
	case len(inv.Locked) > 0:
		return &gallery.Error{
			Kind:     gallery.ErrKeyUnavailable,
			Resource: name,
			Message:  message + ", unless it is encrypted: " + inv.Locked[0].Reason,
		}
	case len(inv.lostIn) > 0:
		return damageError(name, "%s, unless its entry is damaged; see loggia rescue list", message)
	case len(inv.gaps)+len(inv.doubtful) > 0:
		return damageError(name, "%s, unless its entry is missing from an incomplete catalog; see loggia rescue list", message)
	}
	return &gallery.Error{Kind: gallery.ErrNotFound, Resource: name, Message: message + "; see loggia rescue list"}
}

// Aliases returns latest and the channels that resolve to each version.
func (inv *Inventory) Aliases() map[*Version][]string {
	aliases := map[*Version][]string{}
	for image := range inv.byImage {
		if v, _, err := inv.resolveLatest(image, ""); err == nil {
			aliases[v] = []string{"latest"}
		}
	}
	for image, definition := range inv.definitions {
		for _, c := range definition.entry.Channels {
			v, _, err := inv.resolveChannel(image, gallery.ChannelName(c.Name), "")
			if err == nil {
				aliases[v] = append(aliases[v], c.Name)
			}
		}
	}
	return aliases
}

// Elsewhere reports whether the catalogs say that none of these stores has held a disk.
func (inv *Inventory) Elsewhere(d catalog.Disk) bool {
	return !slices.ContainsFunc(inv.Catalogs, func(c *Catalog) bool { return c.id == "" || slices.Contains(d.Stores, c.id) })
}
