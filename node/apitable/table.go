// Package apitable holds the table of /v1 routes, which drives routing, authorization and the OpenAPI document.
package apitable

import (
	"net/http"
	"slices"

	"loggia/api/authz"
	"loggia/api/chunks"
	"loggia/api/fileserver"
	"loggia/api/manage"
	"loggia/api/status"
	"loggia/node/dryrun"
)

// Route is one entry of the table.
type Route struct {
	Pattern string // method and path, as in net/http.ServeMux
	ID      string // OpenAPI operation id
	Summary string
	Mode    Mode
	Auth    Auth

	// The caller needs the permission Action at the scope At. These six fields are documented in authz.Rule.
	Action   string
	At       authz.Scope
	Shared   bool
	NoChange bool
	Optional bool
	Filtered bool

	// Params lists keys of Parameters, separated by spaces. Some parameters are implied and need not be listed: path
	// parameters, those that select a gallery's scope, consistency in mode Read, and requestId in mode Write.
	Params  string
	Handler Handler
	Tag     string // OpenAPI tag; set by Table
}

// Mode specifies which node serves a route, and how current that node's cluster state must be.
type Mode int

// The modes.
const (
	Local     Mode = iota + 1 // the node that received the request, from its state as it is
	Read                      // the same node, after a read barrier; takes the consistency parameter
	Write                     // the leader; takes an idempotency key
	Leader                    // the leader, for operations that are not a single Raft command
	Regional                  // a node of the region in the path
	Holder                    // the node that holds the upload in the path
	Handover                  // the current leader, and never its successor
	NewHolder                 // like Local, unless the node leaves the upload in the path to a neighbor
)

// Auth says how a route authenticates its caller.
type Auth int

// The kinds of authentication. Anonymous and OwnToken routes have no permission check.
const (
	Token            Auth = iota // a bearer token
	TokenOrSignature             // a bearer token, or the signature of a download URL
	Anonymous                    // none
	OwnToken                     // the handler checks a token in the body
)

// Public reports whether the route needs neither a bearer token nor a permission.
func (r Route) Public() bool { return r.Auth == Anonymous || r.Auth == OwnToken }

// Handlers is what the routes call. The zero value is enough to read the table.
type Handlers struct {
	Manage        *manage.Handler
	Chunks        *chunks.Handler
	Files         *fileserver.Handler
	Status        *status.Handler
	DryRuns       *dryrun.Runner
	Metrics, Join http.HandlerFunc
	SyncAgent     http.HandlerFunc
	RequestState  http.HandlerFunc // set by the router
}

// slowRoutes lists the routes that can run for minutes without sending anything. Their documentation includes
// v1.TrackParam, which lets a client check whether its request is still running.
var slowRoutes = []string{"createUpload", "resumeUpload", "listKnownChunks", "listUploadedSpans", "sendBatch", "commitUpload",
	"scrubRegion", "createBackup", "rotateClusterKey", "listActivity", "verifyActivity"}

// Table returns all routes.
func (h Handlers) Table() []Route {
	var all []Route
	add := func(tag string, routes []Route) {
		for _, r := range routes {
			r.Tag = tag
			if slices.Contains(slowRoutes, r.ID) {
				r.Params += " track"
			}
			all = append(all, r)
		}
	}

	add("Galleries", h.galleries())
	add("Images", h.images())
	add("Images", h.applications())
	add("Versions", h.versions())
	add("Versions", h.signatures())
	add("Versions", h.bootHints())
	add("Channels", h.channels())
	add("Channels", h.rollouts())
	add("Downloads", h.downloads())
	add("Feeds", h.feeds())
	add("Mirrors", h.mirrors())
	add("Hosts", h.hosts())
	add("Hosts", h.agents())
	add("Uploads", h.uploads())
	add("Sharing", h.sharing())
	add("Dry runs", h.dryRuns())
	add("Usage", h.usage())
	add("Status", h.status())
	add("Regions", h.regions())
	add("Stores", h.stores())
	add("Cluster", h.cluster())
	add("Identity", h.identity())
	add("Public", h.public())
	return all
}

const (
	galleriesPath = "/v1/galleries"
	galleryPath   = galleriesPath + "/{g}"
	imagePath     = galleryPath + "/images/{i}"
	versionPath   = imagePath + "/versions/{v}"
	diskPath      = versionPath + "/disks/{lun}"
	contentPath   = diskPath + "/content/{file}"
	uploadPath    = "/v1/uploads/{id}"
	snapshotPath  = "/v1/groups/{group}/snapshots/{name}"
	regionPath    = "/v1/regions/{region}"
	storePath     = "/v1/stores/{region}/{name}"
	principalPath = "/v1/acl/principals/{principal}"
)

// The resource types of actions.
const (
	galleriesType   = "Microsoft.Compute/galleries"
	imagesType      = galleriesType + "/images"
	versionsType    = imagesType + "/versions"
	snapshotsType   = "Microsoft.Compute/snapshots"
	assignmentsType = "Microsoft.Authorization/roleAssignments"

	statusType      = "Loggia.Cluster/status"
	regionsType     = "Loggia.Cluster/regions"
	membersType     = "Loggia.Cluster/members"
	limitsType      = "Loggia.Cluster/limits"
	distancesType   = "Loggia.Cluster/distances"
	raftType        = "Loggia.Cluster/raft"
	collectionsType = "Loggia.Cluster/collections"
	joinTokensType  = "Loggia.Cluster/joinTokens"
	backupsType     = "Loggia.Cluster/backups"
	tokensType      = "Loggia.Identity/tokens"
	principalsType  = "Loggia.Identity/principals"
	issuersType     = "Loggia.Identity/issuers"
)
