package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func imagePut(e *entry, c *command.ImagePut) (*gallery.Image, error) {
	row := c.Image
	name := row.Ref.String()
	g := e.Gallery(row.Ref.GalleryRef)
	if g == nil {
		return nil, notFound("gallery", row.Ref.GalleryRef)
	}
	if err := checkGroupNotDeleting(e.View, g.Group()); err != nil {
		return nil, err
	}
	old := e.Image(row.Ref)
	var etag uint64
	if old != nil {
		etag = old.ETag
	}
	if err := checkPrecondition(c.If, name, etag); err != nil {
		return nil, err
	}
	row.Ref.GalleryRef, row.ResourceGroup = g.Ref, g.ResourceGroup
	if old != nil {
		if err := row.CheckUpdate(old); err != nil {
			return nil, withResource(err, name)
		}
		row.Ref, row.Created, row.CreatedBy = old.Ref, old.Created, old.CreatedBy
	} else {
		if err := checkNewImage(e, &row); err != nil {
			return nil, err
		}
		row.Created, row.CreatedBy = unboundTime(e.Tx), e.Principal
	}
	if !row.EndOfLife.IsZero() && !row.EndOfLife.After(e.Now()) && (old == nil || !row.EndOfLife.Equal(old.EndOfLife)) {
		return nil, invalid(name, "properties.endOfLifeDate", "must be in the future")
	}
	if err := checkDefaults(e.View, &row, old); err != nil {
		return nil, err
	}
	row.EndOfLife = row.EndOfLife.UTC()
	row.ETag, row.Updated, row.UpdatedBy = e.Index(), e.Now(), e.Principal
	state.Put(e.Tx, &row)
	if old != nil {
		if err := recheckSignatures(e, row.Ref, old.Wire, row.Wire); err != nil {
			return nil, err
		}
	}
	return &row, nil
}

// checkNewImage runs the checks that apply only when a definition is created.
func checkNewImage(e *entry, row *gallery.Image) error {
	name := row.Ref.String()
	if e.Region(row.Location) == nil {
		return invalid(name, "location", "no region %q in this cluster", row.Location)
	}
	if row.Ref.Kind == gallery.ArtifactImage {
		if err := checkIdentifierUnused(e.View, row); err != nil {
			return err
		}
	}
	return e.lateRefusal
}

// checkIdentifierUnused checks that no other image definition of the gallery has the identifier.
func checkIdentifierUnused(view *state.View, row *gallery.Image) error {
	if twin := view.ImageByIdentifier(row.Ref.GalleryRef, row.Identifier); twin != nil {
		return &gallery.Error{Kind: gallery.ErrConflict, Resource: row.Ref.String(), Field: "properties.identifier",
			Message: "publisher, offer and sku must be unique in a gallery and are already used by " + twin.Ref.String()}
	}
	return nil
}

func imageDelete(e *entry, c *command.ImageDelete) (*none, error) {
	row := e.Image(c.Ref)
	if row == nil {
		return nil, notFound(definitionNoun(c.Ref), c.Ref)
	}
	if err := checkPrecondition(c.If, c.Ref.String(), row.ETag); err != nil {
		return nil, err
	}
	if children := e.Versions(c.Ref); len(children) > 0 {
		return nil, fail(gallery.ErrInUse, c.Ref.String(), "it has %s", describeList(children, "version", versionName))
	}
	if err := checkNothingToRetain(e.View, c.Ref); err != nil {
		return nil, err
	}
	for _, d := range e.DeletedVersionsOfImage(c.Ref) {
		purgeWithParent(e, d, e.Principal, "its definition was deleted")
	}
	dropFromFeeds(e.Tx, row.Ref)
	dropChannels(e.Tx, row.Ref)
	dropMirror(e.Tx, row.Ref)
	dropAssignments(e.Tx, row.Scope())
	state.Delete(e.Tx, row)
	return nil, nil
}

// definitionNoun says what a ref names.
func definitionNoun(r gallery.ImageRef) string {
	if r.Kind == gallery.ArtifactApplication {
		return "application definition"
	}
	return "image definition"
}
