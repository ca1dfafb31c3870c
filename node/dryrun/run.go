// Package dryrun serves POST /v1/dry-runs. It sends a write through its real handler, lets the command change a private
// copy of the cluster state, and describes the difference to the caller.
package dryrun

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"loggia/api/audit"
	"loggia/api/azure"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/node/service"
)

// Access checks the caller's permissions without logging a denial. *access.Access implements it.
type Access interface {
	Check(ctx context.Context, action, scope string) error
}

// Runner runs dry runs. It is safe for concurrent use.
type Runner struct {
	Machine  *machine.Machine
	V1       http.Handler // serves the /v1 requests of authenticated callers
	ARM      http.Handler
	Access   Access
	Policies *service.Galleries
	Tokens   *service.Identity
	Sharing  *service.Sharing
	Record   func(gallery.Event) // queues an event for the activity log
}

// Run serves POST /v1/dry-runs.
func (x *Runner) Run(r *http.Request, in v1.DryRunRequest) (v1.DryRun, error) {
	writes := append([]v1.DryRunWrite{in.DryRunWrite}, in.More...)
	if err := checkWrites(writes); err != nil {
		return v1.DryRun{}, err
	}
	box := &service.Sandbox{Fork: x.Machine.Fork()}
	var refusals []v1.Refusal
	for i, write := range writes {
		refusal, err := x.try(r, box, write)
		if err != nil {
			return v1.DryRun{}, err
		}
		if refusal != nil {
			refusal.Request = i
			refusals = append(refusals, *refusal)
		}
	}

	out := v1.DryRun{Effects: []string{}, Warnings: []string{}}
	if len(refusals) < len(writes) {
		var err error
		if out, err = x.describe(audit.Detached(r.Context()), box); err != nil {
			return v1.DryRun{}, err
		}
	}
	if len(refusals) > 0 {
		out.Refusal = &refusals[0]
	}
	if len(in.More) > 0 {
		out.Refusals = refusals
	}
	return out, nil
}

func invalid(format string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrInvalid, Message: fmt.Sprintf(format, args...)}
}

// checkWrites allows only deletions in a sequence. Handlers read the real state, so a later request that builds on an
// earlier one would be judged wrongly.
func checkWrites(writes []v1.DryRunWrite) error {
	if len(writes) > v1.MaxDryRunRequests {
		return invalid("a dry run takes at most %d requests, got %d", v1.MaxDryRunRequests, len(writes))
	}
	for _, w := range writes {
		if !slices.Contains([]string{http.MethodPut, http.MethodPatch, http.MethodPost, http.MethodDelete}, w.Method) {
			return invalid("the method %.20q must be PUT, PATCH, POST or DELETE", w.Method)
		}
		if len(writes) > 1 && w.Method != http.MethodDelete {
			return invalid("a dry run of several requests takes only DELETE, got %s; send one dry run for each", w.Method)
		}
		target, err := url.ParseRequestURI(w.Path)
		if err != nil || !strings.HasPrefix(w.Path, "/v1/") && !(strings.HasPrefix(w.Path, "/") && azure.Owns(target.EscapedPath())) {
			return invalid("the path %.200q must be that of a /v1 or ARM request, without a host", w.Path)
		}
		if strings.HasPrefix(w.Path, "/v1/") && path.Clean(target.EscapedPath()) != target.EscapedPath() {
			return invalid(`the path %.200q must not have an empty segment, "." or ".."; check the resource's name`, w.Path)
		}
	}
	return nil
}

// try sends one write to the sandbox. It returns nil if the write would succeed.
func (x *Runner) try(outer *http.Request, box *service.Sandbox, write v1.DryRunWrite) (*v1.Refusal, error) {
	if err := outer.Context().Err(); err != nil {
		return nil, err
	}
	r, err := innerRequest(box.Enter(outer.Context()), outer, write)
	if err != nil {
		return nil, err
	}
	api, isARM := x.V1, azure.Owns(r.URL.EscapedPath())
	if isARM {
		api = x.ARM
	}
	applied := len(box.Applied)
	response := &recorder{header: http.Header{}}
	audit.DryRunHandler(api, x.Record).ServeHTTP(response, r)

	var body v1.ErrorBody
	switch {
	case len(box.Applied) > applied, response.status/100 == 2:
		return nil, nil
	case response.header.Get(resource.NoDryRunHeader) != "", json.Unmarshal(response.body.Bytes(), &body) != nil:
		return nil, invalid("%s %.200s has no dry run; nothing was changed", r.Method, r.URL.Path)
	}
	if isARM {
		body.Error = respond.InPlainWords(body.Error, "")
	}
	return &v1.Refusal{Status: response.status, Error: body.Error}, nil
}

// innerRequest builds a write with the credentials of the outer request, and without its idempotency key.
func innerRequest(ctx context.Context, outer *http.Request, write v1.DryRunWrite) (*http.Request, error) {
	caller := resource.CallerOf(ctx)
	caller.RequestID = ""
	ctx = resource.WithScope(resource.WithCaller(ctx, caller), resource.Scope{})
	if string(write.Body) == "null" {
		write.Body = nil
	}
	r, err := http.NewRequestWithContext(ctx, write.Method, write.Path, bytes.NewReader(write.Body))
	if err != nil {
		return nil, invalid("the path %.200q is malformed", write.Path)
	}
	r.Host, r.RemoteAddr = outer.Host, outer.RemoteAddr
	for name, value := range map[string]string{
		"Authorization":     outer.Header.Get("Authorization"),
		v1.HomeRegionHeader: outer.Header.Get(v1.HomeRegionHeader),
		"Content-Type":      "application/json",
		"If-Match":          write.IfMatch,
		"If-None-Match":     write.IfNoneMatch,
	} {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	return r, nil
}

// recorder keeps a response in memory.
type recorder struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (r *recorder) Header() http.Header         { return r.header }
func (r *recorder) WriteHeader(status int)      { r.status = status }
func (r *recorder) Write(p []byte) (int, error) { return r.body.Write(p) }
