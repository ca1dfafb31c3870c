package apitable

import (
	"loggia/api/authz"
	"loggia/api/v1"
)

func (h Handlers) galleries() []Route {
	return []Route{
		{Pattern: "GET " + galleriesPath, ID: "listGalleries", Summary: "List galleries",
			Mode: Read, Action: galleriesType + "/read", At: authz.GroupOrSubscription, Filtered: true,
			Handler: jsonOut(h.Manage.ListGalleries)},
		{Pattern: "GET " + galleryPath, ID: "getGallery", Summary: "Get a gallery",
			Mode: Read, Action: galleriesType + "/read", At: authz.Gallery, Handler: jsonOut(h.Manage.GetGallery)},
		{Pattern: "PUT " + galleryPath, ID: "putGallery", Summary: "Create or replace a gallery",
			Mode: Write, Action: galleriesType + "/write", At: authz.Gallery,
			Params: conditional, Handler: jsonInOut(h.Manage.PutGallery)},
		{Pattern: "PATCH " + galleryPath, ID: "patchGallery", Summary: "Update a gallery",
			Mode: Write, Action: galleriesType + "/write", At: authz.Gallery,
			Params: conditional, Handler: jsonInOut(h.Manage.PatchGallery)},
		{Pattern: "DELETE " + galleryPath, ID: "deleteGallery", Summary: "Delete a gallery",
			Mode: Write, Action: galleriesType + "/delete", At: authz.Gallery,
			Params: conditional, Handler: noBody(h.Manage.DeleteGallery)},
	}
}

func (h Handlers) images() []Route {
	return []Route{
		{Pattern: "GET " + galleryPath + "/images", ID: "listImages", Summary: "List image definitions",
			Mode: Read, Action: imagesType + "/read", At: authz.Gallery, Shared: true, Filtered: true,
			Handler: jsonOut(h.Manage.ListImages)},
		{Pattern: "GET " + imagePath, ID: "getImage", Summary: "Get a definition",
			Mode: Read, Action: imagesType + "/read", At: authz.Image, Shared: true,
			Handler: jsonOut(h.Manage.GetImage)},
		{Pattern: "PUT " + imagePath, ID: "putImage", Summary: "Create or replace a definition",
			Mode: Write, Action: imagesType + "/write", At: authz.Image,
			Params: conditional, Handler: jsonInOut(h.Manage.PutImage)},
		{Pattern: "PATCH " + imagePath, ID: "patchImage", Summary: "Update a definition",
			Mode: Write, Action: imagesType + "/write", At: authz.Image,
			Params: conditional, Handler: jsonInOut(h.Manage.PatchImage)},
		{Pattern: "DELETE " + imagePath, ID: "deleteImage", Summary: "Delete a definition",
			Mode: Write, Action: imagesType + "/delete", At: authz.Image,
			Params: conditional, Handler: noBody(h.Manage.DeleteImage)},
		{Pattern: "GET " + imagePath + "/retention", ID: "getRetention",
			Summary: "Get the retention policy and its effect",
			Mode:    Read, Action: versionsType + "/read", At: authz.Image, Handler: jsonOut(h.Manage.GetRetention)},
		{Pattern: "PUT " + imagePath + "/retention", ID: "putRetention", Summary: "Set the retention policy",
			Mode: Write, Action: imagesType + "/write", At: authz.Image,
			Params: "ifMatch", Handler: jsonInOut(h.Manage.PutRetention)},
		{Pattern: "DELETE " + imagePath + "/retention", ID: "deleteRetention",
			Summary: "Remove the retention policy",
			Mode:    Write, Action: imagesType + "/write", At: authz.Image,
			Params: "ifMatch", Handler: noBody(h.Manage.DeleteRetention)},
		{Pattern: "POST " + imagePath + "/retention/preview", ID: "previewRetention",
			Summary: "Preview a retention policy",
			Mode:    Read, Action: versionsType + "/read", At: authz.Image,
			Handler: jsonInOut(h.Manage.PreviewRetention)},
	}
}

func (h Handlers) versions() []Route {
	return []Route{
		{Pattern: "GET " + imagePath + "/versions", ID: "listVersions", Summary: "List versions",
			Mode: Read, Action: versionsType + "/read", At: authz.Image, Shared: true, Filtered: true,
			Handler: jsonOut(h.Manage.ListVersions)},
		{Pattern: "GET " + versionPath, ID: "getVersion", Summary: "Get a version, or a region's latest",
			Mode: Read, Action: versionsType + "/read", At: authz.Version, Shared: true,
			Params: "region", Handler: jsonOut(h.Manage.GetVersion)},
		{Pattern: "PUT " + versionPath, ID: "putVersion", Summary: "Create or replace a version",
			Mode: Write, Action: versionsType + "/write", At: authz.NewVersion,
			Params: conditional, Handler: jsonInOut(h.Manage.PutVersion)},
		// The file stays on this node. The handler then sends putVersion, which is forwarded.
		{Pattern: "PUT " + versionPath + "/file", ID: "publishFile", Summary: "Create a version from an image file",
			Mode: Read, Action: versionsType + "/write", At: authz.NewVersion,
			Params: "file.regions file.location file.encryptionSet file.excludeFromLatest file.endOfLifeDate file.tag " +
				"file.checksum file.member file.asIs",
			Handler: custom(h.Manage.PublishFile, file, v1.Version{})},
		{Pattern: "PATCH " + versionPath, ID: "patchVersion", Summary: "Update a version",
			Mode: Write, Action: versionsType + "/write", At: authz.Version,
			Params: conditional, Handler: jsonInOut(h.Manage.PatchVersion)},
		{Pattern: "DELETE " + versionPath, ID: "deleteVersion", Summary: "Delete a version",
			Mode: Write, Action: versionsType + "/delete", At: authz.Version,
			Params: conditional, Handler: noBody(h.Manage.DeleteVersion)},
		{Pattern: "GET " + versionPath + "/status", ID: "getVersionStatus", Summary: "Get the state of each replica",
			Mode: Local, Action: versionsType + "/read", At: authz.Version,
			Params: "reads", Handler: jsonOut(h.Status.GetVersionStatus)},
		{Pattern: "GET " + versionPath + "/actions", ID: "getAppActions",
			Summary: "Get an application's custom actions",
			Mode:    Read, Action: versionsType + "/read", At: authz.Version, Handler: jsonOut(h.Manage.GetAppActions)},
		{Pattern: "POST " + versionPath + "/pause", ID: "pauseVersion", Summary: "Pause replication",
			Mode: Write, Action: versionsType + "/write", At: authz.Version,
			Handler: jsonInOut(h.Manage.PauseVersion)},
		{Pattern: "POST " + versionPath + "/resume", ID: "resumeVersion", Summary: "Resume replication",
			Mode: Write, Action: versionsType + "/write", At: authz.Version,
			Handler: jsonInOut(h.Manage.ResumeVersion)},
		{Pattern: "POST " + versionPath + "/estimate", ID: "estimateVersion",
			Summary: "Estimate the bytes that a change moves",
			Mode:    Read, Action: versionsType + "/write", At: authz.NewVersion, NoChange: true,
			Handler: jsonInOut(h.Manage.EstimateVersion)},
		{Pattern: "GET " + imagePath + "/deleted-versions", ID: "listDeletedVersions",
			Summary: "List soft-deleted versions",
			Mode:    Read, Action: versionsType + "/read", At: authz.Image, Filtered: true,
			Handler: jsonOut(h.Manage.ListDeletedVersions)},
		{Pattern: "POST " + imagePath + "/deleted-versions/{v}/restore", ID: "restoreVersion",
			Summary: "Restore a soft-deleted version",
			Mode:    Write, Action: versionsType + "/write", At: authz.Version,
			Handler: jsonOut(h.Manage.RestoreVersion)},
		{Pattern: "DELETE " + imagePath + "/deleted-versions/{v}", ID: "purgeVersion",
			Summary: "Purge a soft-deleted version",
			Mode:    Write, Action: versionsType + "/purge/action", At: authz.Version,
			Handler: noBody(h.Manage.PurgeVersion)},
	}
}

func (h Handlers) sharing() []Route {
	return []Route{
		// Lists only what is shared with the caller.
		{Pattern: "GET /v1/catalog/{kind}", ID: "listCatalog", Summary: "List shared or community images",
			Mode: Read, At: authz.ByHandler, Params: "subscription region", Handler: jsonOut(h.Manage.ListCatalog)},
		{Pattern: "POST " + versionPath + "/report", ID: "reportVersion", Summary: "Report a community version",
			Mode: Write, Action: versionsType + "/read", At: authz.Version, Shared: true,
			Handler: jsonIn(h.Manage.ReportVersion)},
		{Pattern: "GET /v1/reports", ID: "listReports", Summary: "List reported versions",
			Mode: Read, Action: "Loggia.Cluster/reports/read", At: authz.Root, Handler: jsonOut(h.Manage.ListReports)},
		{Pattern: "DELETE /v1/reports", ID: "dismissReports", Summary: "Dismiss reports and end a quarantine",
			Mode: Write, Action: "Loggia.Cluster/reports/delete", At: authz.Root,
			Params: "report.id", Handler: noBody(h.Manage.DismissReports)},
		{Pattern: "POST /v1/reports/quarantine", ID: "quarantineVersion", Summary: "Quarantine a community version",
			Mode: Write, Action: "Loggia.Cluster/reports/quarantine/action", At: authz.Root,
			Params: "report.id", Handler: jsonIn(h.Manage.QuarantineVersion)},
	}
}

// applications has the one route that an application does not share with an image.
func (h Handlers) applications() []Route {
	return []Route{
		{Pattern: "GET " + galleryPath + "/applications", ID: "listApplications", Summary: "List application definitions",
			Mode: Read, Action: galleriesType + "/applications/read", At: authz.Gallery, Filtered: true,
			Handler: jsonOut(h.Manage.ListApplications)},
	}
}

func (h Handlers) bootHints() []Route {
	return []Route{
		{Pattern: "GET " + versionPath + "/boot-hints", ID: "listBootHints", Summary: "List boot hints",
			Mode: Local, Action: versionsType + "/read", At: authz.Version, Shared: true,
			Params: "region", Handler: jsonOut(h.Manage.ListBootHints)},
		{Pattern: "POST " + versionPath + "/boot-hints", ID: "saveBootHint", Summary: "Set the boot hint of a disk",
			Mode: Write, Action: versionsType + "/write", At: authz.Version, Handler: jsonIn(h.Manage.SaveBootHint)},
		{Pattern: "POST " + versionPath + "/boot-hints/check", ID: "checkBootHint", Summary: "Check that a boot hint can be set",
			Mode: Leader, Action: versionsType + "/write", At: authz.Version, NoChange: true,
			Handler: jsonIn(h.Manage.CheckBootHint)},
		{Pattern: "DELETE " + versionPath + "/boot-hints", ID: "deleteBootHints", Summary: "Delete boot hints",
			Mode: Write, Action: versionsType + "/write", At: authz.Version, Handler: noBody(h.Manage.DeleteBootHints)},
	}
}

func (h Handlers) signatures() []Route {
	return []Route{
		{Pattern: "GET " + versionPath + "/signatures", ID: "listSignatures", Summary: "List signatures",
			Mode: Read, Action: versionsType + "/read", At: authz.Version, Shared: true,
			Handler: jsonOut(h.Manage.ListSignatures)},
		{Pattern: "POST " + versionPath + "/signatures", ID: "addSignature", Summary: "Attach a Sigstore bundle",
			Mode: Write, Action: versionsType + "/signatures/write", At: authz.Version,
			Handler: jsonInOut(h.Manage.AddSignature)},
		{Pattern: "DELETE " + versionPath + "/signatures/{id}", ID: "deleteSignature", Summary: "Delete a signature",
			Mode: Write, Action: versionsType + "/signatures/delete", At: authz.Version,
			Handler: noBody(h.Manage.DeleteSignature)},
	}
}

const (
	channelPath  = imagePath + "/channels/{channel}"
	channelsType = imagesType + "/channels"
)

// channels also has the routes of revocation. Whoever may read the versions of a definition may read its channels.
func (h Handlers) channels() []Route {
	return []Route{
		{Pattern: "GET " + imagePath + "/channels", ID: "listChannels", Summary: "List channels",
			Mode: Read, Action: versionsType + "/read", At: authz.Image, Shared: true, Handler: jsonOut(h.Manage.ListChannels)},
		{Pattern: "GET " + channelPath, ID: "getChannel", Summary: "Get a channel",
			Mode: Read, Action: versionsType + "/read", At: authz.Image, Handler: jsonOut(h.Manage.GetChannel)},
		{Pattern: "GET " + channelPath + "/history", ID: "getChannelHistory", Summary: "List the moves of a channel",
			Mode: Read, Action: versionsType + "/read", At: authz.Image, Handler: jsonOut(h.Manage.GetChannelHistory)},
		{Pattern: "PUT " + channelPath, ID: "putChannel", Summary: "Create or move a channel",
			Mode: Write, Action: channelsType + "/write", At: authz.Image,
			Params: conditional, Handler: jsonInOut(h.Manage.PutChannel)},
		{Pattern: "POST " + channelPath + "/rollback", ID: "rollbackChannel", Summary: "Move a channel back",
			Mode: Write, Action: channelsType + "/write", At: authz.Image,
			Params: "ifMatch", Handler: jsonInOut(h.Manage.RollbackChannel)},
		{Pattern: "DELETE " + channelPath, ID: "deleteChannel", Summary: "Delete a channel",
			Mode: Write, Action: channelsType + "/delete", At: authz.Image,
			Params: "ifMatch", Handler: noBody(h.Manage.DeleteChannel)},
		{Pattern: "PUT " + versionPath + "/revocation", ID: "revokeVersion", Summary: "Revoke a version",
			Mode: Write, Action: versionsType + "/revoke/action", At: authz.Version, Handler: jsonInOut(h.Manage.RevokeVersion)},
		{Pattern: "DELETE " + versionPath + "/revocation", ID: "undoRevocation", Summary: "Undo a revocation",
			Mode: Write, Action: versionsType + "/revoke/action", At: authz.Version, Handler: jsonOut(h.Manage.UndoRevocation)},
		{Pattern: "GET " + versionPath + "/impact", ID: "getRemovalImpact",
			Summary: "List the warnings for deleting or revoking a version",
			Mode:    Read, Action: versionsType + "/read", At: authz.Version, Handler: jsonOut(h.Manage.GetRemovalImpact)},
		{Pattern: "GET " + versionPath + "/fallbacks", ID: "listFallbacks",
			Summary: "List what latest and channels would return to without a version",
			Mode:    Read, Action: versionsType + "/read", At: authz.Version, Handler: jsonOut(h.Manage.ListFallbacks)},
	}
}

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
