package machine

import (
	"fmt"
	"slices"
	"strings"

	"loggia/fsm/state"
	"loggia/gallery"
)

// checkDefaults checks that the new defaults of an image could be used by a version.
func checkDefaults(view *state.View, row, old *gallery.Image) error {
	name := row.Ref.String()
	for i, t := range row.Defaults.Regions {
		field := fmt.Sprintf("defaultRegions[%d]", i)
		switch {
		case old != nil && slices.Contains(old.Defaults.Regions, t): // a store that was removed since must not block other changes
		case view.Region(t.Region) == nil:
			return invalid(name, field+".name", "no region %q in this cluster", t.Region)
		default:
			if err := checkPlaceable(view, t); err != nil {
				return invalid(name, field, "%v", err)
			}
		}
	}
	ref := row.Defaults.EncryptionSet
	if ref == nil {
		return nil
	}
	set := view.EncryptionSet(*ref)
	if set == nil {
		return invalid(name, "defaultEncryptionSet", "no encryption set %s in the image's subscription", ref)
	}
	row.Defaults.EncryptionSet = new(set.Ref)
	return checkGroupNotDeleting(view, set.Ref.GroupRef)
}

func checkPlaceable(view *state.View, t gallery.DefaultRegion) error {
	profile := gallery.PublishingProfile{TargetRegions: []gallery.TargetRegion{t.Target()}}
	_, err := gallery.Slots(profile.Targets()[0], storesOf(view, t.Region))
	return err
}

// checkRequiredEncryption refuses a write that adds plaintext to an image that requires encryption: a new or restored
// version, or the retry of a failed import. Versions that predate the requirement can still be changed.
func checkRequiredEncryption(image *gallery.Image, row, old *gallery.ImageVersion, restore bool) error {
	if old == nil || restore || row.Importing() && !old.Importing() {
		return image.CheckEncryption(row)
	}
	return nil
}

// checkNotDefaultSet fails if the set is the default of an image outside the given resource group.
func checkNotDefaultSet(view *state.View, set gallery.EncryptionSetRef, except gallery.GroupName) error {
	for _, g := range view.Galleries(set.Subscription) {
		for _, image := range view.Images(g.Ref) {
			if image.Defaults.UsesSet(set) && !strings.EqualFold(image.ResourceGroup, string(except)) {
				return fail(gallery.ErrInUse, set.String(), "it is the default encryption set of image %s; "+
					"change that with loggia image update --default-encryption-set", image.Ref)
			}
		}
	}
	return nil
}

// replaceDefaultRegion replaces the region from with the region to in the defaults of all images. If to is empty, it
// only removes from.
func replaceDefaultRegion(e *entry, from, to gallery.RegionName) {
	for _, g := range e.Galleries("") {
		rewrite(e.Tx, e.Images(g.Ref), func(image *gallery.Image) bool {
			index := func(name gallery.RegionName) int {
				return slices.IndexFunc(image.Defaults.Regions, func(t gallery.DefaultRegion) bool { return t.Region == name })
			}
			at := index(from)
			if at < 0 {
				return false
			}
			regions := slices.Clone(image.Defaults.Regions)
			if regions[at].Region = to; to == "" || index(to) >= 0 {
				regions = slices.Delete(regions, at, at+1)
			} else if checkPlaceable(e.View, regions[at]) != nil {
				regions[at] = gallery.DefaultRegion{Region: to}
			}
			image.Defaults.Regions = regions
			image.ETag, image.Updated, image.UpdatedBy = e.Index(), e.Now(), e.Principal
			return true
		})
	}
}
