package galleries

import (
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/downloads"
	"loggia/fsm/machine/internal/hosts"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/machine/internal/releases"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/state"
	"loggia/gallery"
)

func imagePut(e *apply.Entry, c *command.ImagePut) (*gallery.Image, error) {
	row := c.Image
	name := row.Ref.String()
	g := e.Gallery(row.Ref.GalleryRef)
	if g == nil {
		return nil, apply.NotFound("gallery", row.Ref.GalleryRef)
	}
	if err := apply.CheckGroupNotDeleting(e.View, g.Group()); err != nil {
		return nil, err
	}

	old := e.Image(row.Ref)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := apply.CheckPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}

	row.Ref.GalleryRef = g.Ref
	row.ResourceGroup = g.ResourceGroup
	if old != nil {
		if err := checkImageUpdate(e, &row, old); err != nil {
			return nil, apply.WithResource(err, name)
		}
		row.Ref = old.Ref
		row.Created = old.Created
		row.CreatedBy = old.CreatedBy
	} else {
		if err := checkNewImage(e, &row); err != nil {
			return nil, err
		}
		row.Created = hosts.UnboundTime(e.Tx)
		row.CreatedBy = e.Principal
	}

	if !row.EndOfLife.IsZero() && !row.EndOfLife.After(e.Now()) && (old == nil || !row.EndOfLife.Equal(old.EndOfLife)) {
		return nil, apply.Invalid(name, "properties.endOfLifeDate", "must be in the future")
	}
	if err := checkDefaults(e.View, &row, old); err != nil {
		return nil, err
	}

	row.EndOfLife = row.EndOfLife.UTC()
	row.ETag = e.Index()
	row.Updated = e.Now()
	row.UpdatedBy = e.Principal
	state.Put(e.Tx, &row)

	if old != nil {
		if err := releases.RecheckSignatures(e, row.Ref, old.Wire, row.Wire); err != nil {
			return nil, err
		}
	}
	return &row, nil
}

// checkNewImage runs the checks that apply only when a definition is created.
func checkNewImage(e *apply.Entry, row *gallery.Image) error {
	name := row.Ref.String()
	if e.Region(row.Location) == nil {
		return apply.Invalid(name, "location", "no region %q in this cluster", row.Location)
	}
	if row.Ref.Kind == gallery.ArtifactImage {
		if err := checkIdentifierUnused(e.View, row); err != nil {
			return err
		}
	}
	return e.LateRefusal
}

// checkIdentifierUnused checks that no other image definition of the gallery has the identifier.
func checkIdentifierUnused(view *state.View, row *gallery.Image) error {
	if twin := view.ImageByIdentifier(row.Ref.GalleryRef, row.Identifier); twin != nil {
		return &gallery.Error{
			Kind:     gallery.ErrConflict,
			Resource: row.Ref.String(),
			Field:    "properties.identifier",
			Message:  "publisher, offer and sku must be unique in a gallery and are already used by " + twin.Ref.String(),
		}
	}
	return nil
}

func imageDelete(e *apply.Entry, c *command.ImageDelete) (*apply.None, error) {
	row := e.Image(c.Ref)
	if row == nil {
		return nil, apply.NotFound(apply.DefinitionNoun(c.Ref), c.Ref)
	}
	if err := apply.CheckPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	if children := e.Versions(c.Ref); len(children) > 0 {
		return nil, apply.Fail(gallery.ErrInUse, c.Ref.String(), "it has %s", apply.DescribeList(children, "version", apply.VersionName))
	}
	if err := checkNothingToRetain(e.View, c.Ref); err != nil {
		return nil, err
	}
	for _, d := range e.DeletedVersionsOfImage(c.Ref) {
		purgeWithParent(e, d, e.Principal, "its definition was deleted")
	}
	removeImage(e.Tx, row)
	return nil, nil
}

// removeImage deletes a definition that has no versions, and everything that belongs to it.
func removeImage(tx *state.Tx, row *gallery.Image) {
	downloads.DropFromFeeds(tx, row.Ref)
	releases.DropChannels(tx, row.Ref)
	dropMirror(tx, row.Ref)
	identity.DropAssignments(tx, row.Scope())
	state.Delete(tx, row)
}

// checkDefaults checks that the new defaults of an image could be used by a version.
func checkDefaults(view *state.View, row, old *gallery.Image) error {
	name := row.Ref.String()
	for i, t := range row.Defaults.Regions {
		field := fmt.Sprintf("defaultRegions[%d]", i)
		switch {
		case old != nil && slices.Contains(old.Defaults.Regions, t): // a store that was removed since must not block other changes
		case view.Region(t.Region) == nil:
			return apply.Invalid(name, field+".name", "no region %q in this cluster", t.Region)
		default:
			if err := checkPlaceable(view, t); err != nil {
				return apply.Invalid(name, field, "%v", err)
			}
		}
	}
	ref := row.Defaults.EncryptionSet
	if ref == nil {
		return nil
	}
	set := view.EncryptionSet(*ref)
	if set == nil {
		return apply.Invalid(name, "defaultEncryptionSet", "no encryption set %s in the image's subscription", ref)
	}
	row.Defaults.EncryptionSet = new(set.Ref)
	return apply.CheckGroupNotDeleting(view, set.Ref.GroupRef)
}

func checkPlaceable(view *state.View, t gallery.DefaultRegion) error {
	profile := gallery.PublishingProfile{TargetRegions: []gallery.TargetRegion{t.Target()}}
	_, err := gallery.Slots(profile.Targets()[0], replicas.StoresOf(view, t.Region))
	return err
}

// ReplaceDefaultRegion replaces the region from with the region to in the defaults of all images. If to is empty, it
// only removes from.
func ReplaceDefaultRegion(e *apply.Entry, from, to gallery.RegionName) {
	for _, g := range e.Galleries("") {
		apply.Rewrite(e.Tx, e.Images(g.Ref), func(image *gallery.Image) bool {
			index := func(name gallery.RegionName) int {
				return slices.IndexFunc(image.Defaults.Regions, func(t gallery.DefaultRegion) bool { return t.Region == name })
			}
			at := index(from)
			if at < 0 {
				return false
			}
			regions := slices.Clone(image.Defaults.Regions)
			regions[at].Region = to
			if to == "" || index(to) >= 0 {
				regions = slices.Delete(regions, at, at+1)
			} else if checkPlaceable(e.View, regions[at]) != nil {
				regions[at] = gallery.DefaultRegion{Region: to}
			}
			image.Defaults.Regions = regions
			image.ETag = e.Index()
			image.Updated = e.Now()
			image.UpdatedBy = e.Principal
			return true
		})
	}
}
