package download

import (
	"context"

	"loggia/api/authn"
	"loggia/gallery"
)

// Authorize enforces a resource's export policy on each download or upload, so that a change also stops existing URLs.
func (l SASDisks) Authorize(ctx context.Context, s *gallery.Snapshot) error {
	policy := gallery.ExportPolicyOf(s.Wire)
	if err := policy.Check(); err != nil {
		return &gallery.Error{Kind: gallery.ErrForbidden, Message: err.Error()}
	}
	if !policy.NeedsToken() {
		return nil
	}
	if _, ok := authn.From(ctx); !ok {
		return &gallery.Error{Kind: gallery.ErrUnauthenticated,
			Message: "dataAccessAuthMode requires a valid access token in the Authorization header"}
	}
	action := "/download/action"
	if s.AwaitsUpload() {
		action = "/upload/action"
	}
	return l.Allowed(ctx, s.Ref.Kind.Type()+action, s.Scope(), "the SAS URL")
}
