package azure

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/url"

	"loggia/api/authn"
	"loggia/api/azure/armid"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// kinds is the registry of tracked resource kinds. A kind listed here gets its routes, the tags extension, its entry
// in the provider list, and dry runs.
func (h *handler) kinds() []kind {
	return []kind{
		h.groups(),
		h.galleries(),
		h.images(imageArtifact),
		h.versions(imageArtifact),
		h.images(applicationArtifact),
		h.versions(applicationArtifact),
		h.snapshots(),
		h.managedDisks(),
		h.managedImages(),
		h.encryptionSets(),
	}
}

// Registry runs ARM operations in-process, with the same validation and permission checks as over HTTP.
// It is safe for concurrent use.
type Registry struct{ h *handler }

// NewRegistry returns a registry. It does not use the Router and Verifier of the options.
func NewRegistry(o Options) *Registry {
	o.Router = nil
	return &Registry{newHandler(o)}
}

// Call is one ARM operation.
type Call struct {
	Method     string // GET, PUT, PATCH, DELETE or POST
	ID         string // of the resource, collection or action; not percent-encoded
	APIVersion string
	Query      url.Values // further parameters, such as $expand
	Body       any        // encoded as JSON
	// RequestID is an optional idempotency key of at most 64 bytes. Each write needs its own.
	RequestID string
	// DryRun returns the resource as the write would leave it and changes nothing. Its parents need not exist.
	// It is an error for writes to anything but a tracked resource.
	DryRun bool
	// OnLeader skips the read barrier. The caller runs on the leader and has passed one.
	OnLeader bool
	// WholeList refuses a list of which the caller may read only a part.
	WholeList bool
}

// Result is the outcome of a successful Call.
type Result struct {
	Status    int
	Body      schema.Tree         // as encoding/json decodes it; nil if there is none
	Operation gallery.OperationID // that the write started, if any; see Registry.Poll
	Warning   string              // of that operation; a dry run has it too
}

// Tracked reports whether the id names a resource of a registered kind.
func (g *Registry) Tracked(id string) bool {
	parsed, err := armid.ParseID(id)
	return err == nil && g.h.router.resource(parsed).kind() != nil
}

// Do runs a call as the principal of the context (authn.With). Writes must run on the leader.
// Errors are *fault.Fault, except internal ones.
func (g *Registry) Do(ctx context.Context, c Call) (Result, error) {
	r, err := g.request(ctx, c)
	if err != nil {
		return Result{}, asFault(err)
	}
	route, err := g.h.prepare(r)
	if err != nil {
		return Result{}, asFault(err)
	}
	if c.DryRun && route.write && route.kind == nil {
		return Result{}, fault.New(fault.InvalidParameter, "%s %s does not support a dry run.", c.Method, r.path)
	}
	defer r.memory.release()
	a, err := g.h.do(r, route)
	if err != nil {
		return Result{}, asFault(r.explain(err))
	}
	result := Result{Status: a.status, Operation: a.operation, Warning: a.warning}
	encoded, err := json.Marshal(a.body)
	if err == nil {
		err = json.Unmarshal(encoded, &result.Body)
	}
	return result, err
}

// Poll reports whether an operation has ended. If it ended in failure, the error is its fault.
func (g *Registry) Poll(ctx context.Context, sub gallery.SubscriptionID, id gallery.OperationID) (done bool, err error) {
	op, err := g.h.o.Services.Resources.Operation(ctx, sub, id)
	switch {
	case err != nil:
		return false, asFault(err)
	case op.Status == gallery.OperationFailed:
		return true, operationFault(op.Operation)
	}
	return op.Status != gallery.OperationInProgress, nil
}

// request converts a call to the form that routes take.
func (g *Registry) request(ctx context.Context, c Call) (*request, error) {
	principal, known := authn.From(ctx)
	if !known {
		return nil, fault.New(fault.AuthenticationFailed, "The call has no principal.")
	}

	body, err := json.Marshal(c.Body)
	if err != nil {
		return nil, err
	}
	query := url.Values{"api-version": {c.APIVersion}}
	maps.Copy(query, c.Query)
	r := &http.Request{
		Method: c.Method,
		URL:    &url.URL{Path: c.ID, RawQuery: query.Encode()},
		Header: http.Header{},
		Body:   io.NopCloser(bytes.NewReader(body)),
	}

	caller := resource.CallerOf(ctx)
	caller.Principal, caller.RequestID = principal.Actor(), "" // the key of an enclosing request is not this write's
	if c.RequestID != "" {
		caller.RequestID = caller.Principal + "/" + c.RequestID
		r.Header.Set(v1.RequestIDHeader, c.RequestID)
	}

	return &request{
		Request:   r.WithContext(resource.WithCaller(ctx, caller)),
		w:         noResponse{},
		h:         g.h,
		dryRun:    c.DryRun,
		onLeader:  c.OnLeader,
		wholeList: c.WholeList,
	}, nil
}

// asFault converts an error to ARM's form. An internal error keeps its text, for the log.
func asFault(err error) error {
	if f := toFault(err); f.Code != fault.InternalServerError {
		return f
	}
	return err
}

// noResponse discards the headers that routes set during an in-process call.
type noResponse struct{}

func (noResponse) Header() http.Header         { return http.Header{} }
func (noResponse) Write(b []byte) (int, error) { return len(b), nil }
func (noResponse) WriteHeader(int)             {}
