package main

import (
	"loggia/api/v1"
	"loggia/node/member"
	"loggia/transfer/wire"
)

// operation describes one route.
type operation struct {
	route, id, summary string
	request, response  any    // a value of the JSON type, a stream, or nil for no body
	parameters         string // keys of the parameters map; path parameters and a gallery's scope are implied
}

// stream is a body that is not one JSON value.
type stream struct {
	mediaType string
	item      any // a value of the JSON type of its items, if any
}

var (
	file        = stream{"application/octet-stream", nil}
	records     = stream{wire.ContentType, nil}
	events      = stream{"text/event-stream", v1.Event{}}
	scrubEvents = stream{"application/x-ndjson", v1.CheckEvent{}}
)

const (
	galleries  = "/v1/galleries"
	oneGallery = galleries + "/{g}"
	image      = oneGallery + "/images/{i}"
	version    = image + "/versions/{v}"
	disk       = version + "/disks/{lun}"
	content    = disk + "/content/{file}"
	upload     = "/v1/uploads/{id}"
	snapshot   = "/v1/groups/{group}/snapshots/{name}"
	region     = "/v1/regions/{region}"
	store      = "/v1/stores/{region}/{name}"
	principal  = "/v1/acl/principals/{principal}"
)

// Common sets of parameters.
const (
	read        = "consistency "
	write       = "requestId "
	conditional = write + "ifMatch ifNoneMatch "
)

// publicTag groups the routes that need no bearer token.
const publicTag = "Public"

var groups = []struct {
	tag        string
	operations []operation
}{
	{"Galleries", []operation{
		{"GET " + galleries, "listGalleries", "List galleries", nil, v1.List[v1.Gallery]{}, read},
		{"GET " + oneGallery, "getGallery", "Get a gallery", nil, v1.Gallery{}, read},
		{"PUT " + oneGallery, "putGallery", "Create or replace a gallery", v1.Gallery{}, v1.Gallery{}, conditional},
		{"PATCH " + oneGallery, "patchGallery", "Update a gallery", v1.GalleryPatch{}, v1.Gallery{}, conditional},
		{"DELETE " + oneGallery, "deleteGallery", "Delete a gallery", nil, nil, conditional},
	}},
	{"Images", []operation{
		{"GET " + oneGallery + "/images", "listImages", "List image definitions", nil, v1.List[v1.Image]{}, read},
		{"GET " + image, "getImage", "Get a definition", nil, v1.Image{}, read},
		{"PUT " + image, "putImage", "Create or replace a definition", v1.Image{}, v1.Image{}, conditional},
		{"PATCH " + image, "patchImage", "Update a definition", v1.ImagePatch{}, v1.Image{}, conditional},
		{"DELETE " + image, "deleteImage", "Delete a definition", nil, nil, conditional},
		{"GET " + image + "/retention", "getRetention", "Get the retention policy and its effect",
			nil, v1.Retention{}, read},
		{"PUT " + image + "/retention", "putRetention", "Set the retention policy",
			v1.RetentionPolicy{}, v1.Retention{}, write},
		{"DELETE " + image + "/retention", "deleteRetention", "Remove the retention policy", nil, nil, write},
		{"POST " + image + "/retention/preview", "previewRetention", "Preview a retention policy",
			v1.RetentionPolicy{}, v1.Retention{}, read},
	}},
	{"Versions", []operation{
		{"GET " + image + "/versions", "listVersions", "List versions", nil, v1.List[v1.Version]{}, read},
		{"GET " + version, "getVersion", "Get a version, or a region's latest", nil, v1.Version{}, read + "region"},
		{"PUT " + version, "putVersion", "Create or replace a version", v1.Version{}, v1.Version{}, conditional},
		{"PATCH " + version, "patchVersion", "Update a version", v1.VersionPatch{}, v1.Version{}, conditional},
		{"DELETE " + version, "deleteVersion", "Delete a version", nil, nil, conditional},
		{"GET " + version + "/status", "getVersionStatus", "Get the state of each replica",
			nil, v1.VersionStatus{}, "reads"},
		{"GET " + version + "/actions", "getAppActions", "Get an application's custom actions",
			nil, v1.AppActions{}, read},
		{"POST " + version + "/pause", "pauseVersion", "Pause replication", v1.PauseRequest{}, v1.Steered{}, write},
		{"POST " + version + "/resume", "resumeVersion", "Resume replication", v1.PauseRequest{}, v1.Steered{}, write},
		{"POST " + version + "/estimate", "estimateVersion", "Estimate the bytes that a change moves",
			v1.EstimateRequest{}, v1.Estimate{}, read},
		{"GET " + image + "/deleted-versions", "listDeletedVersions", "List soft-deleted versions",
			nil, v1.List[v1.DeletedVersion]{}, read},
		{"POST " + image + "/deleted-versions/{v}/restore", "restoreVersion", "Restore a soft-deleted version",
			nil, v1.Version{}, write},
		{"DELETE " + image + "/deleted-versions/{v}", "purgeVersion", "Purge a soft-deleted version", nil, nil, write},
	}},
	{"Downloads", []operation{
		{"GET " + content, "downloadDisk", "Download a disk or its SHA-256", nil, file, "zone range"},
		{"GET " + version + "/urls", "listDownloadURLs", "List download URLs", nil, v1.List[v1.DownloadURL]{}, read},
		{"POST " + version + "/urls", "createDownloadURL", "Create a download URL",
			v1.DownloadURLRequest{}, v1.DownloadURL{}, write},
		{"DELETE " + version + "/urls", "revokeDownloadURLs", "Revoke all download URLs", nil, nil, write},
		{"DELETE " + version + "/urls/{id}", "revokeDownloadURL", "Revoke a download URL", nil, nil, write},
		{"GET " + disk + "/tree", "getManifest", "Read a disk's manifest", nil, records, "zone avoidStores"},
		{"POST " + disk + "/frames", "readFrames", "Read chunks", records, records, "zone avoidStores unchecked"},
		{"POST " + disk + "/links", "presignFrames", "Get presigned store URLs for chunks",
			records, v1.Links{}, "zone avoidStores trial"},
	}},
	{"Uploads", []operation{
		{"POST /v1/uploads", "createUpload", "Start an upload", v1.UploadRequest{}, v1.Upload{}, "subscription"},
		{"GET " + upload, "getUpload", "Get an upload", nil, v1.Upload{}, ""},
		{"POST " + upload + "/open", "resumeUpload", "Resume an upload on this node",
			v1.UploadRequest{}, v1.Upload{}, "subscription"},
		{"GET " + upload + "/known", "listKnownChunks", "List chunks that need not be sent", nil, records, ""},
		{"GET " + upload + "/spans", "listUploadedSpans", "List completed spans", nil, records, ""},
		{"POST " + upload + "/batches", "sendBatch", "Send a batch of chunks", records, nil, "worker"},
		{"POST " + upload + "/commit", "commitUpload", "Complete an upload", v1.UploadCommit{}, v1.Upload{}, ""},
		{"DELETE " + upload, "abandonUpload", "Abandon an upload", nil, nil, ""},
		{"GET " + snapshot, "getSnapshot", "Get a snapshot", nil, v1.Snapshot{}, read + "subscription"},
		{"PUT " + snapshot, "putSnapshot", "Create or replace a snapshot",
			v1.Snapshot{}, v1.Snapshot{}, conditional + "subscription"},
	}},
	{"Sharing", []operation{
		{"GET /v1/catalog/{kind}", "listCatalog", "List shared or community images",
			nil, v1.List[v1.CatalogImage]{}, read + "subscription region"},
		{"POST " + version + "/report", "reportVersion", "Report a community version", v1.Violation{}, nil, write},
		{"GET /v1/reports", "listReports", "List reported versions", nil, v1.List[v1.ReportedVersion]{}, read},
		{"DELETE /v1/reports", "dismissReports", "Dismiss reports and end a quarantine", nil, nil, write + "report.id"},
		{"POST /v1/reports/quarantine", "quarantineVersion", "Quarantine a community version",
			v1.Violation{}, nil, write + "report.id"},
	}},
	{"Usage", []operation{
		{"GET /v1/usage", "listUsage", "List quota usage", nil, v1.List[v1.Usage]{}, read + "subscription region"},
		{"GET /v1/cost", "getCost", "Get the cost of a period",
			nil, v1.Cost{}, read + "subscription cost.by cost.from cost.to cost.all"},
		{"GET /v1/prices", "getPrices", "Get the price table", nil, v1.Prices{}, read + "subscription"},
		{"PUT /v1/prices", "putPrices", "Replace the price table", v1.Prices{}, v1.Prices{}, write},
		{"GET /v1/quotas", "listQuotas", "List quota overrides", nil, v1.List[v1.Quota]{}, read},
		{"PUT /v1/quotas", "putQuota", "Override a quota", v1.Quota{}, v1.Quota{}, write},
		{"DELETE /v1/quotas", "deleteQuota", "Remove a quota override",
			nil, nil, write + "quota.name quota.subscription region"},
	}},
	{"Status", []operation{
		{"GET /v1/status", "getStatus", "Get the cluster's status",
			nil, v1.Status{}, "status.versions gallery image region status.state status.limit status.after"},
		{"GET /v1/events", "watchEvents", "Stream version changes", nil, events, "version subscription"},
		{"GET /v1/activity", "listActivity", "Query the activity log",
			nil, v1.ActivityPage{}, read + "scope caller status category provider correlationId since until limit before after"},
		{"POST /v1/activity/verify", "verifyActivity", "Verify this node's activity log",
			nil, v1.ActivityVerified{}, read},
	}},
	{"Regions", []operation{
		{"GET /v1/regions", "listRegions", "List regions", nil, v1.List[v1.Region]{}, read},
		{"GET " + region, "getRegion", "Get a region", nil, v1.Region{}, read},
		{"DELETE " + region, "removeRegion", "Remove a region", nil, v1.RegionRemoved{}, write + "lost"},
		{"PUT " + region + "/restriction", "restrictRegion", "Restrict a region", nil, nil, write},
		{"DELETE " + region + "/restriction", "unrestrictRegion", "Lift a region's restriction", nil, nil, write},
		{"GET /v1/region-access", "listRegionAccess", "List access to restricted regions",
			nil, v1.List[v1.RegionAccess]{}, read + "subscription"},
		{"POST /v1/region-access", "requestRegionAccess", "Request a restricted region",
			v1.RegionAccess{}, v1.RegionAccess{}, write + "subscription"},
		{"GET /v1/region-requests", "listRegionRequests", "List all region requests",
			nil, v1.List[v1.RegionAccess]{}, read},
		{"PUT /v1/region-requests", "decideRegionRequest", "Approve or deny a region request",
			v1.RegionAccess{}, v1.RegionAccess{}, write},
		{"GET /v1/limits", "listLimits", "List bandwidth limits", nil, v1.List[v1.Limit]{}, read},
		{"PUT /v1/limits", "putLimit", "Set a bandwidth limit", v1.LimitRequest{}, v1.Limit{}, write},
		{"DELETE /v1/limits", "deleteLimit", "Remove a bandwidth limit", nil, nil, write + "from to fromNode toNode"},
		{"GET /v1/distances", "listDistances", "List link costs", nil, v1.List[v1.Distance]{}, read},
		{"PUT /v1/distances", "putDistance", "Set a link cost", v1.DistanceRequest{}, v1.Distance{}, write},
		{"DELETE /v1/distances", "deleteDistance", "Remove a link cost", nil, nil, write + "distance.a distance.b"},
	}},
	{"Stores", []operation{
		{"GET /v1/stores", "listStores", "List stores", nil, v1.List[v1.StoreStatus]{}, read + "region"},
		{"GET " + store, "getStore", "Get a store", nil, v1.StoreStatus{}, read},
		{"DELETE " + store, "removeStore", "Remove a store", nil, v1.StoreRemoved{}, write + "lost force"},
		{"POST " + store + "/drain", "drainStore", "Start draining a store", nil, nil, write},
		{"DELETE " + store + "/drain", "cancelDrain", "Stop draining a store", nil, nil, write},
		{"POST " + region + "/verify", "scrubRegion", "Scrub a region's stores", v1.CheckRequest{}, scrubEvents, ""},
		{"GET /v1/collections", "getGC", "Get the state of garbage collection",
			nil, v1.Collections{}, read + "region store"},
		{"POST /v1/collections", "startGC", "Start garbage collection", v1.CollectRequest{}, v1.Collecting{}, write},
		{"POST /v1/collections/switch", "switchGC", "Turn garbage collection on or off",
			v1.CollectionSwitch{}, nil, write},
	}},
	{"Cluster", []operation{
		{"GET /v1/members", "listMembers", "List nodes", nil, v1.List[v1.Member]{}, read},
		{"DELETE /v1/members/{id}", "removeMember", "Remove a node", nil, nil, write},
		{"POST /v1/join-tokens", "createJoinToken", "Create a join token", v1.JoinTokenRequest{}, v1.JoinToken{}, write},
		{"GET /v1/raft/peers", "listRaftPeers", "List Raft peers", nil, v1.List[v1.RaftPeer]{}, read},
		{"POST /v1/raft/transfer", "transferLeadership", "Transfer leadership", nil, nil, ""},
		{"POST /v1/raft/promote", "promoteMember", "Promote a node to voter", v1.PromoteRequest{}, nil, write},
		{"POST /v1/backup", "createBackup", "Download a backup, including secrets", nil, file, ""},
		{"GET /v1/keys", "getClusterKeys", "Get the state of the CA and gossip key", nil, v1.ClusterKeys{}, ""},
		{"POST /v1/keys/rotate", "rotateClusterKey", "Run one step of a key rotation",
			v1.RotateRequest{}, v1.ClusterKeys{}, ""},
	}},
	{"Identity", []operation{
		{"GET /v1/tokens", "listTokens", "List access tokens", nil, v1.List[v1.Token]{}, read},
		{"POST /v1/tokens", "createToken", "Create an access token", v1.TokenRequest{}, v1.Token{}, write},
		{"DELETE /v1/tokens/{id}", "revokeToken", "Revoke an access token", nil, nil, write},
		{"GET /v1/acl/me", "getIdentity", "Identify the caller", nil, v1.Identity{}, read + "subscription"},
		{"POST /v1/acl/bootstrap", "bootstrapOwner", "Create the first service principal",
			v1.BootstrapRequest{}, v1.Bootstrap{}, write},
		{"POST /v1/acl/keys/replace", "replaceSigningKeys", "Replace the token signing keys", nil, nil, write},
		{"GET /v1/acl/principals", "listPrincipals", "List principals", nil, v1.List[v1.Principal]{}, read + "kind"},
		{"POST /v1/acl/principals", "createPrincipal", "Create a principal",
			v1.PrincipalRequest{}, v1.Principal{}, write},
		{"GET " + principal, "getPrincipal", "Get a principal", nil, v1.Principal{}, read},
		{"PATCH " + principal, "patchPrincipal", "Update a principal", v1.PrincipalPatch{}, v1.Principal{}, write},
		{"DELETE " + principal, "deletePrincipal", "Delete a principal", nil, nil, write},
		{"POST " + principal + "/secrets", "createSecret", "Create a client secret",
			v1.SecretRequest{}, v1.Secret{}, write},
		{"DELETE " + principal + "/secrets/{secret}", "deleteSecret", "Delete a client secret", nil, nil, write},
		{"PUT " + principal + "/keys/{key}", "putPublicKey", "Add a public key", v1.KeyRequest{}, v1.Principal{}, write},
		{"DELETE " + principal + "/keys/{key}", "deletePublicKey", "Delete a public key", nil, nil, write},
		{"PUT " + principal + "/groups/{group}", "joinGroup", "Add a principal to a group", nil, v1.Principal{}, write},
		{"DELETE " + principal + "/groups/{group}", "leaveGroup", "Remove a principal from a group", nil, nil, write},
		{"GET /v1/acl/tenants", "listTenants", "List tenants", nil, v1.List[v1.Tenant]{}, read},
		{"POST /v1/acl/tenants", "createTenant", "Create a tenant", v1.Tenant{}, v1.Tenant{}, write},
		{"GET /v1/acl/subscriptions", "listSubscriptions", "List subscriptions", nil, v1.List[v1.Subscription]{}, read},
		{"POST /v1/acl/subscriptions", "createSubscription", "Create a subscription",
			v1.Subscription{}, v1.Subscription{}, write},
		{"GET /v1/acl/issuers", "listIssuers", "List OIDC providers", nil, v1.List[v1.Issuer]{}, read},
		{"POST /v1/acl/issuers", "createIssuer", "Add an OIDC provider", v1.Issuer{}, v1.Issuer{}, write},
		{"DELETE /v1/acl/issuers/{issuer}", "deleteIssuer", "Remove an OIDC provider", nil, nil, write},
		{"GET /v1/acl/roles", "listRoles", "List roles", nil, v1.List[v1.Role]{}, read + "subscription"},
		{"GET /v1/acl/assignments", "listAssignments", "List role assignments",
			nil, v1.List[v1.Assignment]{}, read + "principal"},
		{"POST /v1/acl/assignments", "createAssignment", "Assign a role",
			v1.AssignmentRequest{}, v1.Assignment{}, write + "subscription resourceGroup"},
		{"DELETE /v1/acl/assignments/{id}", "deleteAssignment", "Remove a role assignment", nil, nil, write},
	}},
	{publicTag, []operation{
		{"GET /v1/login", "listLoginIssuers", "List OIDC providers for login", nil, v1.List[v1.LoginIssuer]{}, "issuer"},
		{"POST /v1/join", "joinCluster", "Join the cluster (used by nodes)",
			member.JoinRequest{}, member.JoinResponse{}, ""},
	}},
}
