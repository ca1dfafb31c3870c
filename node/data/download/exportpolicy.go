package download

import (
	"context"

	"loggia/api/authn"
	"loggia/gallery"
)

// checkExport enforces a resource's export policy on each download, so that a change also stops existing URLs.
func (l Links) checkExport(ctx context.Context, resourceType, scope string, wire []byte) error {
	policy := gallery.ExportPolicyOf(wire)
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
	return l.Allowed(ctx, resourceType+"/download/action", scope, "the SAS URL")
}
