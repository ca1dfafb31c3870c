// Package azure serves the wire protocol of Azure's Resource Manager for galleries and what stands around them, so that
// unmodified Azure clients drive Loggia.
//
// One table (routes.go) names every route with the action that it needs; handlers decode, call one use case, and encode.
package azure

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/azure/armid"
	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/admission"
	"loggia/internal/budget"
	"loggia/internal/steady"
)

// Router is what the handler needs from the node's router.
type Router interface {
	respond.Origin
	// OnLeader runs next on the leader.
	OnLeader(refuse respond.Refusal, next http.Handler) http.Handler
	// WithCaller adds the caller to the request's context, for the service.
	WithCaller(refuse respond.Refusal, next http.Handler) http.Handler
}

// Options is what a handler needs.
type Options struct {
	Services Services
	Access   Access
	Verifier authn.Verifier
	Router   Router
	Clock    steady.Source
	Log      *slog.Logger
	// Record queues an event for the activity log. It may be nil.
	Record func(gallery.Event)
	// TemplateMemory is shared by the handler and the registry of a node. Without it, each has its own budget.
	TemplateMemory *admission.Limiter
	// TemplateBodies is the memory for large request bodies, in bytes. 0 means that of budget.UsualNode.
	TemplateBodies int64
}

// Handler serves the ARM API, at the paths for which Owns is true.
func Handler(o Options) http.Handler { return newHandler(o) }

func newHandler(o Options) *handler {
	if o.TemplateMemory == nil {
		o.TemplateMemory = NewTemplateMemory(budget.UsualNode())
	}
	h := &handler{o: o, pageSize: pageSize, bodyMemory: newMemoryBudget(cmp.Or(o.TemplateBodies, budget.UsualNode().TemplateBodies))}
	h.router = newRouter(h.routes())
	return h
}

// Owns reports whether a path, still percent-encoded, belongs to ARM. Some clients encode a whole scope as one segment.
func Owns(escaped string) bool {
	first, _, _ := strings.Cut(strings.TrimLeft(strings.ReplaceAll(strings.ToLower(escaped), "%2f", "/"), "/"), "/")
	switch first {
	case "subscriptions", "providers", "tenants":
		return true
	}
	return false
}

type handler struct {
	o          Options
	router     *router
	pageSize   int
	bodyMemory *admission.Limiter
}

// ServeHTTP finds the route, checks the api-version, token and permissions, and runs the route.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	identify(w, r)
	req := &request{Request: r, w: w, h: h}
	route, err := h.prepare(req)
	if err != nil {
		h.refuse(w, r, err)
		return
	}
	authn.Require(h.o.Verifier, h.o.Router.WithCaller(h.refuse, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.authorized(w, r, req, route)
	})), func(w http.ResponseWriter, r *http.Request, err error) {
		w.Header().Set("WWW-Authenticate", `Bearer authorization_uri="`+h.o.Router.Base(r)+`/adfs", error="invalid_token", `+
			`error_description="the token is missing, malformed, expired or from another issuer"`)
		if r.Header.Get("Authorization") == "" {
			err = fault.New(fault.AuthenticationFailed, "Authentication failed. The 'Authorization' header is missing.")
		}
		h.refuse(w, r, err)
	}).ServeHTTP(w, r)
}

func unknownPath(req *request) error {
	req.w.Header().Set(v1.UnsupportedHeader, v1.UnsupportedRoute)
	return fault.New(fault.NotFound, "No API exists at the path %s.", req.URL.Path)
}

// prepare finds the route and reads the parameters that all requests have.
func (h *handler) prepare(req *request) (*route, error) {
	id, err := armid.Parse(req.URL.EscapedPath())
	if errors.Is(err, gallery.ErrNotFound) {
		return nil, unknownPath(req)
	}
	if err != nil {
		return nil, err
	}
	m := h.router.find(id)
	if m.routes == nil {
		return nil, unknownPath(req)
	}
	route := m.routes[req.Method]
	if route == nil {
		req.w.Header().Set("Allow", m.methods())
		return nil, fault.New(fault.MethodNotAllowed, "The method %s is not allowed for this path. Use %s.", req.Method, m.methods())
	}
	if resource.IsDryRun(req.Context()) && !route.hasDryRun() {
		req.w.Header().Set(resource.NoDryRunHeader, "true")
		return nil, resource.ErrNoDryRun
	}
	req.match = m
	req.id = id
	req.memory.budget = h.o.TemplateMemory
	if req.version, err = apiVersion(req.URL.Query(), route.defaultVersion); err != nil {
		return nil, err
	}
	return route, nil
}

// hasDryRun reports whether POST /v1/dry-runs may call the route. The conditions are those of apitable's list.
func (r *route) hasDryRun() bool {
	return r.action == gallery.ShareAction || r.action == gallery.LockType+"/write" || r.action == gallery.LockType+"/delete"
}

// authorized serves a request whose caller is authenticated.
func (h *handler) authorized(w http.ResponseWriter, r *http.Request, req *request, route *route) {
	var serve http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		req := *req
		req.Request = r
		req.w = w
		h.serve(&req, route)
	})
	if route.write {
		serve = h.o.Router.OnLeader(h.refuse, serve)
	}
	if route.large {
		serve = h.admitLarge(serve)
	}
	serve.ServeHTTP(w, r)
}

func (h *handler) serve(req *request, route *route) {
	audit.Attempt(req.Context(), req.operationName(route), req.id.Resource().String(), route.write && !route.preview)
	defer req.memory.release()
	a, err := h.do(req, route)
	if err == nil {
		a, err = req.memory.shrinkTo(a)
	}
	if err != nil {
		h.refuse(req.w, req.Request, req.explain(err))
		return
	}
	a.write(req.w)
}

func (h *handler) do(req *request, route *route) (answer, error) {
	if !route.write && !req.onLeader {
		if err := req.readBarrier(); err != nil {
			return answer{}, err
		}
	}
	if err := req.allowed(route); err != nil {
		return answer{}, err
	}
	if !route.write && !req.onLeader {
		if err := h.o.Services.Reads.Fresh(req.Context(), req.galleryRef()); err != nil {
			return answer{}, err
		}
	}
	ctx, sources := audit.WithSources(req.Context())
	req.Request = req.WithContext(ctx)
	a, err := req.hideMissingParent(route.do(req))
	if err == nil && !req.dryRun && h.o.Record != nil {
		sources.Record(h.o.Record)
	}
	return a, err
}

// readBarrier brings the state up to date, and reports its age in a header if that failed.
func (r *request) readBarrier() error {
	age, stale, err := r.h.o.Services.Reads.Barrier(r.Context(), r.URL.Query().Get("consistency"))
	if err != nil {
		return err
	}
	if stale {
		r.w.Header().Set(v1.AgeHeader, strconv.FormatFloat(age.Seconds(), 'f', 3, 64))
	}
	return nil
}

// allowed checks the subscription and the route's action. A subscription that the caller cannot see is reported as
// missing (S2).
func (r *request) allowed(route *route) error {
	if sub, ok := r.vars["sub"]; ok && !r.h.o.Access.Sees(r.Context(), gallery.SubscriptionID(strings.ToLower(sub))) {
		audit.Denied(r.Context(), r.operationName(route), r.resource())
		return fault.New(fault.SubscriptionNotFound, "The subscription '%s' could not be found.", sub)
	}
	if route.open {
		return nil
	}
	scope := r.resource()
	if route.scope != nil {
		scope = route.scope(r)
	}
	refusal := r.allowPartialList(route, scope, r.h.o.Access.Check(r.Context(), route.action, scope))
	return r.allowPublisher(route, r.allowSharingAdmin(route, refusal))
}

// operationName names the request in the activity log.
func (r *request) operationName(route *route) string {
	return cmp.Or(route.action, r.id.Type()+"/read")
}

// identify sets the request's ids. As in ARM, the correlation id and the client's request id are echoed.
func identify(w http.ResponseWriter, r *http.Request) {
	id := uuid.NewString()
	w.Header().Set("x-ms-request-id", id)
	correlation := r.Header.Get("x-ms-correlation-request-id")
	if correlation == "" || len(correlation) > 128 {
		correlation = id
	}
	w.Header().Set("x-ms-correlation-request-id", correlation)
	if v := r.Header.Get("x-ms-client-request-id"); v != "" && len(v) <= 128 {
		w.Header().Set("x-ms-client-request-id", v)
	}
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("X-Content-Type-Options", "nosniff")
}

// Access checks the permissions of the context's caller. Each route's action is checked before its handler runs, so
// handlers check only the resources that a body names.
type Access interface {
	// Check returns nil when the caller may do action at scope, a canonical id. Its error is a *gallery.Error of the kind
	// gallery.ErrForbidden, which names client, object, action and scope.
	Check(ctx context.Context, action, scope string) error
	// ReachBelow returns the scopes at or below scope at which the caller may do an action.
	ReachBelow(ctx context.Context, action, scope string) rbac.Reach
	// Sees reports whether the subscription exists and the caller belongs to its tenant or has a right anywhere in it.
	Sees(ctx context.Context, sub gallery.SubscriptionID) bool
	// Permissions returns the caller's permissions at a scope, one for each role that it has there.
	Permissions(ctx context.Context, scope string) []rbac.Permission
	// Is reports whether principal, as recorded in an operation, is the caller.
	Is(ctx context.Context, principal string) bool
}

// Services is what the routes need of node/service, by subject. Each resource declares its own part in its own file.
// A missing resource is reported as gallery.ErrNotFound.
type Services struct {
	Reads     resource.Reads
	Galleries interface {
		galleryService
		imageService
		versionService
		softDeleteService
	}
	Resources interface {
		groupService
		lockService
		operationService
	}
	Activity interface {
		activityService
		diagnosticService
	}
	Sharing     sharingService
	Snapshots   snapshotService
	Sources     sourceService
	Encryption  encryptionSetService
	Deployments deploymentService
	Directory   directoryService
	Roles       roleService
	Usage       usageService
}
