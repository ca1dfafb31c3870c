package authz

import (
	"net/http"
	"slices"

	"loggia/api/resource"
	"loggia/gallery"
)

// sharedRoutes accept shared:NAME and community:NAME as the gallery. They need no role on it: the service checks the
// gallery's sharing whenever it resolves such a name. Their responses must not reveal the gallery's own name or id.
var sharedRoutes = []string{
	"GET " + galleryPath + "/images",
	"GET " + imagePath,
	"GET " + imagePath + "/versions",
	"GET " + versionPath,
	"GET " + versionPath + "/disks/{lun}/tree",
	"POST " + versionPath + "/disks/{lun}/frames",
	"POST " + versionPath + "/disks/{lun}/links",
	"GET " + versionPath + "/disks/{lun}/content/{file}",
	"GET " + versionPath + "/urls",
	"POST " + versionPath + "/urls",
	"DELETE " + versionPath + "/urls",
	"DELETE " + versionPath + "/urls/{id}",
	"POST " + versionPath + "/report",
}

// markShared marks a request that names a shared gallery, or refuses it if the route is not open to consumers.
func markShared(rule *Rule, r *http.Request) (*http.Request, error) {
	name, shared := gallery.ParseSharedName(r.PathValue("g"))
	switch {
	case !shared:
		return r, nil
	case !slices.Contains(sharedRoutes, rule.Method+" "+rule.Pattern):
		return r, &gallery.Error{Kind: gallery.ErrForbidden, Resource: name.String(),
			Message: "a shared gallery is read-only: you can list, show and pull its images and versions"}
	}
	return r.WithContext(resource.WithSharedRoute(r.Context())), nil
}
