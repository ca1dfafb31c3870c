package apitable

import (
	"loggia/api/authz"
	"loggia/gallery"
)

const feedPath = "/v1/feeds/{feed}"

// feeds are authorized by the service, at the gallery that each belongs to.
func (h Handlers) feeds() []Route {
	return []Route{
		{Pattern: "GET /v1/feeds", ID: "listFeeds", Summary: "List the tenant's feeds",
			Mode: Read, Action: galleriesType + "/read", At: authz.ByHandler,
			Params: "subscription", Handler: jsonOut(h.Manage.ListFeeds)},
		{Pattern: "POST /v1/feeds", ID: "createFeed", Summary: "Create a feed",
			Mode: Write, Action: gallery.ShareAction, At: authz.ByHandler,
			Params: "subscription", Handler: jsonInOut(h.Manage.CreateFeed)},
		{Pattern: "GET " + feedPath, ID: "getFeed", Summary: "Get a feed, with its secret if the caller may share and read its images",
			Mode: Read, Action: galleriesType + "/read", At: authz.ByHandler,
			Params: "subscription", Handler: jsonOut(h.Manage.GetFeed)},
		{Pattern: "POST " + feedPath + "/rotate", ID: "rotateFeed", Summary: "Replace a feed's secret",
			Mode: Write, Action: gallery.ShareAction, At: authz.ByHandler,
			Params: "subscription", Handler: jsonOut(h.Manage.RotateFeed)},
		{Pattern: "DELETE " + feedPath, ID: "deleteFeed", Summary: "Delete a feed",
			Mode: Write, Action: gallery.ShareAction, At: authz.ByHandler,
			Params: "subscription", Handler: noBody(h.Manage.DeleteFeed)},
	}
}
