package apitable

import (
	"loggia/api/authz"
	"loggia/api/v1"
	"loggia/gallery"
)

func (h Handlers) downloads() []Route {
	return []Route{
		{
			Pattern: "GET " + contentPath,
			ID:      "downloadDisk",
			Summary: "Download a disk or its SHA-256",
			Mode:    Local,
			Action:  versionsType + "/read",
			At:      authz.Version,
			Shared:  true,
			Auth:    TokenOrSignature,
			Params:  "zone range",
			Handler: custom(h.Files.DownloadDisk, nil, file),
		},
		{
			Pattern: "GET " + versionPath + "/urls",
			ID:      "listDownloadURLs",
			Summary: "List download URLs",
			Mode:    Local,
			Action:  versionsType + "/read",
			At:      authz.Version,
			Shared:  true,
			Params:  "consistency",
			Handler: jsonOut(h.Files.ListDownloadURLs),
		},
		{
			Pattern: "POST " + versionPath + "/urls",
			ID:      "createDownloadURL",
			Summary: "Create a download URL",
			Mode:    Write,
			Action:  versionsType + "/read",
			At:      authz.Version,
			Shared:  true,
			Handler: custom(h.Files.CreateDownloadURL, v1.DownloadURLRequest{}, v1.DownloadURL{}),
		},
		// Revoking a URL that someone else has created also needs the permission to write the version.
		{
			Pattern: "DELETE " + versionPath + "/urls",
			ID:      "revokeDownloadURLs",
			Summary: "Revoke all download URLs",
			Mode:    Write,
			Action:  versionsType + "/read",
			At:      authz.Version,
			Shared:  true,
			Handler: noBody(h.Files.RevokeDownloadURLs),
		},
		{
			Pattern: "DELETE " + versionPath + "/urls/{id}",
			ID:      "revokeDownloadURL",
			Summary: "Revoke a download URL",
			Mode:    Write,
			Action:  versionsType + "/read",
			At:      authz.Version,
			Shared:  true,
			Handler: noBody(h.Files.RevokeDownloadURLs),
		},
		{
			Pattern: "GET " + diskPath + "/tree",
			ID:      "getManifest",
			Summary: "Read a disk's manifest",
			Mode:    Local,
			Action:  versionsType + "/read",
			At:      authz.Version,
			Shared:  true,
			Params:  "zone avoidStores tree.outlineAbove tree.spans",
			Handler: custom(h.Chunks.GetManifest, nil, records),
		},
		{
			Pattern: "POST " + diskPath + "/frames",
			ID:      "readFrames",
			Summary: "Read chunks",
			Mode:    Local,
			Action:  versionsType + "/read",
			At:      authz.Version,
			Shared:  true,
			Params:  "zone avoidStores unchecked window extra",
			Handler: custom(h.Chunks.ReadFrames, records, records),
		},
		{
			Pattern: "POST " + diskPath + "/links",
			ID:      "presignFrames",
			Summary: "Get presigned store URLs for chunks",
			Mode:    Local,
			Action:  versionsType + "/read",
			At:      authz.Version,
			Shared:  true,
			Params:  "zone avoidStores trial",
			Handler: custom(h.Chunks.PresignFrames, records, v1.Links{}),
		},
	}
}

func (h Handlers) uploads() []Route {
	return []Route{
		// The handler authorizes the target in the body.
		{
			Pattern:  "POST /v1/uploads",
			ID:       "createUpload",
			Summary:  "Start an upload",
			Mode:     Local,
			At:       authz.ByHandler,
			NoChange: true,
			Params:   "subscription",
			Handler:  custom(h.Chunks.CreateUpload, v1.UploadRequest{}, v1.Upload{}),
		},
		{
			Pattern: "GET " + uploadPath,
			ID:      "getUpload",
			Summary: "Get an upload",
			Mode:    Holder,
			At:      authz.Upload,
			Handler: custom(h.Chunks.GetUpload, nil, v1.Upload{}),
		},
		// This can create the upload, so the handler authorizes the target in the body.
		{
			Pattern:  "POST " + uploadPath + "/open",
			ID:       "resumeUpload",
			Summary:  "Resume an upload on this node",
			Mode:     NewHolder,
			At:       authz.ByHandler,
			NoChange: true,
			Params:   "subscription",
			Handler:  custom(h.Chunks.ResumeUpload, v1.UploadRequest{}, v1.Upload{}),
		},
		{
			Pattern: "GET " + uploadPath + "/known",
			ID:      "listKnownChunks",
			Summary: "List chunks that need not be sent",
			Mode:    Holder,
			At:      authz.Upload,
			Handler: custom(h.Chunks.ListKnownChunks, nil, records),
		},
		{
			Pattern: "GET " + uploadPath + "/spans",
			ID:      "listUploadedSpans",
			Summary: "List completed spans",
			Mode:    Holder,
			At:      authz.Upload,
			Handler: custom(h.Chunks.ListUploadedSpans, nil, records),
		},
		{
			Pattern:  "POST " + uploadPath + "/batches",
			ID:       "sendBatch",
			Summary:  "Send a batch of chunks",
			Mode:     Holder,
			At:       authz.Upload,
			NoChange: true,
			Params:   "worker extra",
			Handler:  custom(h.Chunks.SendBatch, records, nil),
		},
		{
			Pattern:  "POST " + uploadPath + "/commit",
			ID:       "commitUpload",
			Summary:  "Complete an upload",
			Mode:     Holder,
			At:       authz.Upload,
			NoChange: true,
			Handler:  custom(h.Chunks.CommitUpload, v1.UploadCommit{}, v1.Upload{}),
		},
		{
			Pattern:  "DELETE " + uploadPath,
			ID:       "abandonUpload",
			Summary:  "Abandon an upload",
			Mode:     Holder,
			At:       authz.Upload,
			NoChange: true,
			Handler:  custom(h.Chunks.AbandonUpload, nil, nil),
		},
		{
			Pattern: "GET /v1/requests/{id}",
			ID:      "getRequestState",
			Summary: "Tell whether a request with ?track=ID is running",
			Mode:    Local,
			At:      authz.ByHandler,
			Handler: custom(h.RequestState, nil, v1.RequestState{}),
		},
		{
			Pattern: "GET " + snapshotPath,
			ID:      "getSnapshot",
			Summary: "Get a snapshot",
			Mode:    Read,
			Action:  snapshotsType + "/read",
			At:      authz.Snapshot,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.GetSnapshot),
		},
		{
			Pattern: "PUT " + snapshotPath,
			ID:      "putSnapshot",
			Summary: "Create or replace a snapshot",
			Mode:    Write,
			Action:  snapshotsType + "/write",
			At:      authz.Snapshot,
			Params:  "ifMatch ifNoneMatch subscription",
			Handler: jsonInOut(h.Manage.PutSnapshot),
		},
	}
}

const feedPath = "/v1/feeds/{feed}"

// feeds returns the routes of feeds. The service authorizes each request at the scope of the feed's gallery.
func (h Handlers) feeds() []Route {
	return []Route{
		{
			Pattern: "GET /v1/feeds",
			ID:      "listFeeds",
			Summary: "List the tenant's feeds",
			Mode:    Read,
			Action:  galleriesType + "/read",
			At:      authz.ByHandler,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.ListFeeds),
		},
		{
			Pattern: "POST /v1/feeds",
			ID:      "createFeed",
			Summary: "Create a feed",
			Mode:    Write,
			Action:  gallery.ShareAction,
			At:      authz.ByHandler,
			Params:  "subscription",
			Handler: jsonInOut(h.Manage.CreateFeed),
		},
		{
			Pattern: "GET " + feedPath,
			ID:      "getFeed",
			Summary: "Get a feed, with its secret if the caller may share and read its images",
			Mode:    Read,
			Action:  galleriesType + "/read",
			At:      authz.ByHandler,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.GetFeed),
		},
		{
			Pattern: "POST " + feedPath + "/rotate",
			ID:      "rotateFeed",
			Summary: "Replace a feed's secret",
			Mode:    Write,
			Action:  gallery.ShareAction,
			At:      authz.ByHandler,
			Params:  "subscription",
			Handler: jsonOut(h.Manage.RotateFeed),
		},
		{
			Pattern: "DELETE " + feedPath,
			ID:      "deleteFeed",
			Summary: "Delete a feed",
			Mode:    Write,
			Action:  gallery.ShareAction,
			At:      authz.ByHandler,
			Params:  "subscription",
			Handler: noBody(h.Manage.DeleteFeed),
		},
	}
}
