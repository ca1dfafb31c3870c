package authz

import (
	"net/http"

	"loggia/api/resource"
	"loggia/gallery"
)

// markShared marks a request that names a shared gallery, or refuses it if the route is not open to consumers.
func markShared(rule *Rule, r *http.Request) (*http.Request, error) {
	name, shared := gallery.ParseSharedName(r.PathValue("g"))
	switch {
	case !shared:
		return r, nil
	case !rule.Shared:
		return r, &gallery.Error{Kind: gallery.ErrForbidden, Resource: name.String(),
			Message: "a shared gallery is read-only: you can list, show and pull its images and versions"}
	}
	return r.WithContext(resource.WithSharedRoute(r.Context())), nil
}
