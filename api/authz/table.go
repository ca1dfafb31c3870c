package authz

import (
	"context"
	"net/http"

	"loggia/api/resource"
)

// Rule is what a route needs: an action at a scope.
type Rule struct {
	Method, Pattern string // as net/http.ServeMux has them
	Action          string
	At              Scope
}

// Scope finds where a route's action is needed.
type Scope func(n Names, r *http.Request) Target

// Target is an action at a scope. Where Action is empty it is the rule's.
type Target struct{ Scope, Action string }

// Names gives the canonical ids of what the native routes name. What does not exist has an id all the same: that of the
// place where it would be made.
type Names interface {
	// In resolves a subscription (name or id; empty for the caller's own) and an optional resource group,
	// and returns the names in that scope.
	In(ctx context.Context, subscription, group string) (Names, resource.Scope, error)
	// CheckGroup fails if the scope has a resource group and the gallery exists in another one.
	CheckGroup(g string) error
	Subscription() string
	Gallery(g string) string
	Image(g, i string) string
	Version(g, i, v string) string
	// Upload returns what an upload was opened for, as Target.
	Upload(id string) Target
}

const (
	galleryPath = "/v1/galleries/{g}"
	imagePath   = galleryPath + "/images/{i}"
	versionPath = imagePath + "/versions/{v}"
	uploadPath  = "/v1/uploads/{id}"

	snapshotPath = "/v1/groups/{group}/snapshots/{name}"

	principalsPath = "/v1/acl/principals"
	principalPath  = principalsPath + "/{principal}"
)

// The scopes.
func root(Names, *http.Request) Target             { return Target{Scope: "/"} }
func subscription(n Names, _ *http.Request) Target { return Target{Scope: n.Subscription()} }
func theGallery(n Names, r *http.Request) Target   { return Target{Scope: n.Gallery(r.PathValue("g"))} }
func theImage(n Names, r *http.Request) Target {
	return Target{Scope: n.Image(r.PathValue("g"), r.PathValue("i"))}
}
func theVersion(n Names, r *http.Request) Target {
	return Target{Scope: n.Version(r.PathValue("g"), r.PathValue("i"), r.PathValue("v"))}
}
func theSnapshot(n Names, r *http.Request) Target {
	return Target{Scope: n.Subscription() + "/resourceGroups/" + r.PathValue("group") + "/providers/Microsoft.Compute/snapshots/" + r.PathValue("name")}
}
func theUpload(n Names, r *http.Request) Target { return n.Upload(r.PathValue("id")) }

// subscriptionOrAll is the whole cluster if the request asks for all subscriptions.
func subscriptionOrAll(n Names, r *http.Request) Target {
	if r.URL.Query().Get("all") == "true" {
		return root(n, r)
	}
	return subscription(n, r)
}

// selected is the resource group that the request names, or else its subscription.
func selected(n Names, r *http.Request) Target {
	if group := resource.ScopeOf(r.Context()).Group; group != "" {
		return Target{Scope: n.Subscription() + "/resourceGroups/" + string(group)}
	}
	return subscription(n, r)
}

// events are those of one version, or of everything.
func events(n Names, r *http.Request) Target {
	key := r.URL.Query().Get("version")
	if key == "" {
		return Target{Scope: "/"}
	}
	g, i, v := split(key)
	return Target{Scope: n.Version(g, i, v), Action: versions + "/read"}
}

// Self marks a route that asks about what its body names, or about the caller alone.
func self(Names, *http.Request) Target { return Target{} }

// The types of Azure's Resource Manager, and our own.
const (
	galleries    = "Microsoft.Compute/galleries"
	images       = galleries + "/images"
	versions     = images + "/versions"
	applications = galleries + "/applications"
	snapshots    = "Microsoft.Compute/snapshots"
	assignments  = "Microsoft.Authorization/roleAssignments"

	status      = "Loggia.Cluster/status"
	regions     = "Loggia.Cluster/regions"
	members     = "Loggia.Cluster/members"
	limits      = "Loggia.Cluster/limits"
	distances   = "Loggia.Cluster/distances"
	raft        = "Loggia.Cluster/raft"
	collections = "Loggia.Cluster/collections"
	joinTokens  = "Loggia.Cluster/joinTokens"
	backups     = "Loggia.Cluster/backups"
	tokens      = "Loggia.Identity/tokens"
	principals  = "Loggia.Identity/principals"
	issuers     = "Loggia.Identity/issuers"
)

// table is what every native route needs. A route whose At is self checks by itself, and the reason stands beside it.
var table = []Rule{
	{"GET", "/metrics", status + "/read", root},
	{"GET", "/v1/status", status + "/read", root},
	{"GET", "/v1/events", status + "/read", events},

	{"GET", "/v1/galleries", galleries + "/read", selected},
	{"GET", galleryPath, galleries + "/read", theGallery},
	{"PUT", galleryPath, galleries + "/write", theGallery},
	{"PATCH", galleryPath, galleries + "/write", theGallery},
	{"DELETE", galleryPath, galleries + "/delete", theGallery},
	{"GET", galleryPath + "/images", images + "/read", theGallery},
	{"GET", imagePath, images + "/read", theImage},
	{"PUT", imagePath, images + "/write", theImage},
	{"PATCH", imagePath, images + "/write", theImage},
	{"DELETE", imagePath, images + "/delete", theImage},
	{"GET", imagePath + "/versions", versions + "/read", theImage},
	{"GET", versionPath, versions + "/read", theVersion},
	{"PUT", versionPath, versions + "/write", theVersion},
	{"PATCH", versionPath, versions + "/write", theVersion},
	{"DELETE", versionPath, versions + "/delete", theVersion},
	{"GET", versionPath + "/status", versions + "/read", theVersion},
	{"GET", versionPath + "/actions", versions + "/read", theVersion},
	{"POST", versionPath + "/pause", versions + "/write", theVersion},
	{"POST", versionPath + "/resume", versions + "/write", theVersion},
	{"GET", versionPath + "/disks/{lun}/tree", versions + "/read", theVersion},
	{"POST", versionPath + "/disks/{lun}/frames", versions + "/read", theVersion},
	{"POST", versionPath + "/disks/{lun}/links", versions + "/read", theVersion},
	{"GET", versionPath + "/disks/{lun}/content/{file}", versions + "/read", theVersion},
	{"GET", versionPath + "/urls", versions + "/read", theVersion},
	{"POST", versionPath + "/urls", versions + "/read", theVersion},
	{"DELETE", versionPath + "/urls", versions + "/read", theVersion}, // other creators' URLs need write
	{"DELETE", versionPath + "/urls/{id}", versions + "/read", theVersion},

	{"GET", imagePath + "/deleted-versions", versions + "/read", theImage},
	{"POST", imagePath + "/deleted-versions/{v}/restore", versions + "/write", theVersion},
	{"DELETE", imagePath + "/deleted-versions/{v}", versions + "/purge/action", theVersion},

	{"GET", "/v1/activity", "Microsoft.Insights/eventtypes/values/read", self}, // checked for each event
	{"POST", "/v1/activity/verify", "Loggia.Cluster/activity/verify/action", root},

	{"POST", versionPath + "/estimate", versions + "/write", theVersion},
	{"GET", imagePath + "/retention", versions + "/read", theImage},
	{"POST", imagePath + "/retention/preview", versions + "/read", theImage},
	{"PUT", imagePath + "/retention", images + "/write", theImage},
	{"DELETE", imagePath + "/retention", images + "/write", theImage},

	{"GET", "/v1/usage", "Microsoft.Compute/locations/usages/read", subscription},
	{"GET", "/v1/cost", "Microsoft.CostManagement/query/read", subscriptionOrAll},
	{"GET", "/v1/prices", "Microsoft.CostManagement/query/read", subscription},
	{"PUT", "/v1/prices", "Loggia.Cluster/prices/write", root},
	{"GET", "/v1/quotas", "Loggia.Cluster/quotas/read", root},
	{"PUT", "/v1/quotas", "Loggia.Cluster/quotas/write", root},
	{"DELETE", "/v1/quotas", "Loggia.Cluster/quotas/delete", root},

	{"GET", snapshotPath, snapshots + "/read", theSnapshot},
	{"PUT", snapshotPath, snapshots + "/write", theSnapshot},

	{"POST", "/v1/uploads", "", self}, // the body names what it is for
	{"GET", uploadPath, "", theUpload},
	{"POST", uploadPath + "/open", "", self}, // may open it anew, for what the body names
	{"GET", uploadPath + "/known", "", theUpload},
	{"GET", uploadPath + "/spans", "", theUpload},
	{"POST", uploadPath + "/batches", "", theUpload},
	{"POST", uploadPath + "/commit", "", theUpload},
	{"DELETE", uploadPath, "", theUpload},

	{"GET", "/v1/catalog/{kind}", "", self}, // lists only what is shared with the caller
	{"POST", versionPath + "/report", versions + "/read", theVersion},
	{"GET", "/v1/reports", "Loggia.Cluster/reports/read", root},
	{"DELETE", "/v1/reports", "Loggia.Cluster/reports/delete", root},
	{"POST", "/v1/reports/quarantine", "Loggia.Cluster/reports/quarantine/action", root},
	{"PUT", "/v1/regions/{region}/restriction", regions + "/restrict/action", root},
	{"DELETE", "/v1/regions/{region}/restriction", regions + "/unrestrict/action", root},
	{"GET", "/v1/region-access", regions + "/access/read", subscription},
	{"POST", "/v1/region-access", regions + "/access/request/action", subscription},
	{"GET", "/v1/region-requests", regions + "/access/read", root},
	{"PUT", "/v1/region-requests", regions + "/access/write", root},

	{"GET", "/v1/regions", regions + "/read", root},
	{"GET", "/v1/regions/{region}", regions + "/read", root},
	{"DELETE", "/v1/regions/{region}", regions + "/delete", root},
	{"POST", "/v1/regions/{region}/verify", regions + "/verify/action", root},
	{"GET", "/v1/stores", regions + "/read", root},
	{"GET", "/v1/stores/{region}/{name}", regions + "/read", root},
	{"DELETE", "/v1/stores/{region}/{name}", "Loggia.Cluster/stores/delete", root},
	{"POST", "/v1/stores/{region}/{name}/drain", "Loggia.Cluster/stores/write", root},
	{"DELETE", "/v1/stores/{region}/{name}/drain", "Loggia.Cluster/stores/write", root},
	{"GET", "/v1/members", members + "/read", root},
	{"DELETE", "/v1/members/{id}", members + "/delete", root},
	{"GET", "/v1/limits", limits + "/read", root},
	{"PUT", "/v1/limits", limits + "/write", root},
	{"DELETE", "/v1/limits", limits + "/delete", root},
	{"GET", "/v1/distances", distances + "/read", root},
	{"PUT", "/v1/distances", distances + "/write", root},
	{"DELETE", "/v1/distances", distances + "/delete", root},
	{"POST", "/v1/backup", backups + "/action", root},
	{"GET", "/v1/keys", "Loggia.Cluster/keys/read", root},
	{"POST", "/v1/keys/rotate", "Loggia.Cluster/keys/rotate/action", root},
	{"POST", "/v1/join-tokens", joinTokens + "/write", root},
	{"GET", "/v1/raft/peers", raft + "/peers/read", root},
	{"POST", "/v1/raft/transfer", raft + "/transfer/action", root},
	{"POST", "/v1/raft/promote", members + "/promote/action", root},

	{"GET", "/v1/collections", collections + "/read", root},
	{"POST", "/v1/collections", collections + "/write", root},
	{"POST", "/v1/collections/switch", collections + "/switch/action", root},

	{"GET", "/v1/tokens", tokens + "/read", root},
	{"POST", "/v1/tokens", tokens + "/write", root},
	{"DELETE", "/v1/tokens/{id}", tokens + "/delete", root},

	{"GET", "/v1/acl/me", "", self}, // about the caller alone
	{"POST", "/v1/acl/bootstrap", "Loggia.Identity/bootstrap/action", root},
	{"POST", "/v1/acl/keys/replace", "Loggia.Identity/keys/replace/action", root},
	{"GET", principalsPath, principals + "/read", root},
	{"POST", principalsPath, principals + "/write", root},
	{"GET", principalPath, principals + "/read", root},
	{"PATCH", principalPath, principals + "/write", root},
	{"DELETE", principalPath, principals + "/delete", root},
	{"POST", principalPath + "/secrets", principals + "/write", root},
	{"DELETE", principalPath + "/secrets/{secret}", principals + "/write", root},
	{"PUT", principalPath + "/keys/{key}", principals + "/write", root},
	{"DELETE", principalPath + "/keys/{key}", principals + "/write", root},
	{"PUT", principalPath + "/groups/{group}", principals + "/write", root},
	{"DELETE", principalPath + "/groups/{group}", principals + "/write", root},
	{"GET", "/v1/acl/tenants", "Loggia.Identity/tenants/read", root},
	{"POST", "/v1/acl/tenants", "Loggia.Identity/tenants/write", root},
	{"GET", "/v1/acl/subscriptions", "Loggia.Identity/subscriptions/read", root},
	{"POST", "/v1/acl/subscriptions", "Loggia.Identity/subscriptions/write", root},
	{"GET", "/v1/acl/issuers", issuers + "/read", root},
	{"POST", "/v1/acl/issuers", issuers + "/write", root},
	{"DELETE", "/v1/acl/issuers/{issuer}", issuers + "/delete", root},
	{"GET", "/v1/acl/roles", "Microsoft.Authorization/roleDefinitions/read", subscription},
	{"GET", "/v1/acl/assignments", assignments + "/read", root},
	{"POST", "/v1/acl/assignments", "", self},        // the body names the scope
	{"DELETE", "/v1/acl/assignments/{id}", "", self}, // the row names the scope
}

// Rules returns the table.
func Rules() []Rule { return append([]Rule(nil), table...) }
