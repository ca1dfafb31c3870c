package publish

import (
	"context"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/pgp"
)

// Mirror sets the mirror of an image. It creates a missing image and gallery as an import would.
func (p Publisher) Mirror(ctx context.Context, galleryName, image string, s v1.MirrorSettings) (m v1.Mirror, err error) {
	definition := Request{Version: v1.Version{Gallery: galleryName, Image: image}}.definition()
	definition.Provisional = true
	if err := checkDefinition(definition); err != nil {
		return m, err
	}
	if _, missing := p.Client.Image(ctx, galleryName, image); missing != nil {
		if err := p.checkMirror(ctx, s); err != nil {
			return m, err
		}
		if _, err := p.completeDefinition(ctx, definition, s.Location, true); err != nil {
			return m, err
		}
	}
	return p.Client.PutMirror(ctx, galleryName, image, s)
}

// checkMirror refuses a keyring or a region that the cluster would refuse only after the image is created.
func (p Publisher) checkMirror(ctx context.Context, s v1.MirrorSettings) error {
	if s.Keyring != "" {
		if _, err := pgp.ParseKeyring([]byte(s.Keyring)); err != nil {
			return &gallery.Error{Kind: gallery.ErrInvalid, Field: "keyring", Message: err.Error()}
		}
	}
	if s.Location == "" {
		return nil
	}
	_, regions, err := p.regions(ctx, "create mirror")
	if err != nil {
		return err
	}
	return checkRegion("location", s.Location, regions)
}
