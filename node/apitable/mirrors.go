package apitable

import "loggia/api/authz"

func (h Handlers) mirrors() []Route {
	const path = imagePath + "/mirror"
	return []Route{
		{Pattern: "GET /v1/mirrors", ID: "listMirrors", Summary: "List the mirrors that the caller may read",
			Mode: Read, Action: imagesType + "/read", At: authz.ByHandler,
			Params: "subscription", Handler: jsonOut(h.Manage.ListMirrors)},
		{Pattern: "GET " + path, ID: "getMirror", Summary: "Get an image's mirror",
			Mode: Read, Action: imagesType + "/read", At: authz.Image, Handler: jsonOut(h.Manage.GetMirror)},
		{Pattern: "PUT " + path, ID: "putMirror", Summary: "Create or replace an image's mirror",
			Mode: Write, Action: imagesType + "/mirrors/write", At: authz.Image, Handler: jsonInOut(h.Manage.PutMirror)},
		{Pattern: "POST " + path + "/preview", ID: "previewMirror", Summary: "Find the file that a mirror would import",
			Mode: Read, Action: imagesType + "/mirrors/write", At: authz.Image, NoChange: true,
			Handler: jsonInOut(h.Manage.PreviewMirror)},
		{Pattern: "POST " + path + "/sync", ID: "syncMirror", Summary: "Check a mirror's source now",
			Mode: Write, Action: imagesType + "/mirrors/sync/action", At: authz.Image, Handler: jsonOut(h.Manage.SyncMirror)},
		{Pattern: "DELETE " + path, ID: "deleteMirror", Summary: "Delete an image's mirror",
			Mode: Write, Action: imagesType + "/mirrors/delete", At: authz.Image, Handler: noBody(h.Manage.DeleteMirror)},
	}
}
