package authz

import (
	"context"
	"net/http"
	"strings"

	"loggia/api/resource"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// Rule is what a route needs: an action at a scope.
type Rule struct {
	Path   string // the route's pattern without its method
	Action string
	At     Scope
	// Shared accepts shared:NAME and community:NAME as the gallery. The caller then needs no role on it: the service
	// checks the gallery's sharing when it resolves the name. The response must not reveal the gallery's own name or id.
	Shared bool
	// NoChange keeps a request out of the activity log's writes although its action is a write, as for a dry run.
	NoChange bool
	// Optional marks a read that other commands try first, and do without if the caller has no role for it. That refusal is
	// no sign of misuse, so the activity log leaves it out.
	Optional bool
	// Filtered also admits a caller who has the action only below the scope. The handler must pass its rows to Readable.
	Filtered bool
	// Hosts admits the credential of a host, which all other routes refuse. The action is still checked.
	Hosts bool
}

// Scope returns the scope at which a route's action is needed.
type Scope func(n Names, r *http.Request) Target

// Target is an action at a scope. An empty Action means the rule's. Or is an alternative action that also suffices.
type Target struct{ Scope, Action, Or string }

// Names converts the names in /v1 routes to canonical ids. A missing resource gets the id that it would be created
// with.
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

// Root is the whole cluster.
func Root(Names, *http.Request) Target { return Target{Scope: "/"} }

func Subscription(n Names, _ *http.Request) Target { return Target{Scope: n.Subscription()} }

// Gallery is the gallery in the path.
func Gallery(n Names, r *http.Request) Target { return Target{Scope: n.Gallery(r.PathValue("g"))} }

// Image is the definition in the path.
func Image(n Names, r *http.Request) Target {
	return Target{Scope: n.Image(r.PathValue("g"), r.PathValue("i"))}
}

// Channel is the channel in the path.
func Channel(n Names, r *http.Request) Target {
	return Target{Scope: gallery.ChannelScope(Image(n, r).Scope, gallery.ChannelName(r.PathValue("channel")))}
}

// Version is the version in the path.
func Version(n Names, r *http.Request) Target {
	return Target{Scope: n.Version(r.PathValue("g"), r.PathValue("i"), r.PathValue("v"))}
}

// NewVersion is Version for a route that also serves callers who may only add image versions.
func NewVersion(n Names, r *http.Request) Target {
	t := Version(n, r)
	if !strings.HasPrefix(r.PathValue("i"), "@") {
		t.Or = rbac.ActionCreateVersion
	}
	return t
}

// Snapshot is the snapshot in the path.
func Snapshot(n Names, r *http.Request) Target {
	return Target{Scope: n.Subscription() + "/resourceGroups/" + r.PathValue("group") +
		"/providers/Microsoft.Compute/snapshots/" + r.PathValue("name")}
}

// Upload is what the upload in the path was opened for, and supplies the action.
func Upload(n Names, r *http.Request) Target { return n.Upload(r.PathValue("id")) }

// SubscriptionOrAll is the whole cluster if the request asks for all subscriptions.
func SubscriptionOrAll(n Names, r *http.Request) Target {
	if r.URL.Query().Get("all") == "true" {
		return Root(n, r)
	}
	return Subscription(n, r)
}

// GroupOrSubscription is the resource group that the request names, or else its subscription.
func GroupOrSubscription(n Names, r *http.Request) Target {
	if group := resource.ScopeOf(r.Context()).Group; group != "" {
		return Target{Scope: n.Subscription() + "/resourceGroups/" + string(group)}
	}
	return Subscription(n, r)
}

// VersionOrRoot is the version that the query names, or else the whole cluster.
func VersionOrRoot(n Names, r *http.Request) Target {
	key := r.URL.Query().Get("version")
	if key == "" {
		return Target{Scope: "/"}
	}
	g, i, v := split(key)
	return Target{Scope: n.Version(g, i, v), Action: versions + "/read"}
}

// ByHandler marks a route whose handler checks permissions itself, or that is only about the caller.
func ByHandler(Names, *http.Request) Target { return Target{} }

const (
	images       = "Microsoft.Compute/galleries/images"
	versions     = images + "/versions"
	applications = "Microsoft.Compute/galleries/applications"
)
