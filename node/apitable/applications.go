package apitable

import "loggia/api/authz"

// applications has the one route that an application does not share with an image.
func (h Handlers) applications() []Route {
	return []Route{
		{Pattern: "GET " + galleryPath + "/applications", ID: "listApplications", Summary: "List application definitions",
			Mode: Read, Action: galleriesType + "/applications/read", At: authz.Gallery, Filtered: true,
			Handler: jsonOut(h.Manage.ListApplications)},
	}
}
