package router

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"loggia/api/authn"
	"loggia/api/authz"
	"loggia/api/azure"
	"loggia/api/chunks"
	"loggia/api/fileserver"
	"loggia/api/manage"
	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/api/status"
	"loggia/api/sts"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/steady"
	"loggia/node/apitable"
	"loggia/node/service"
)

// fakeAccess accepts the tokens "operator" and "nobody". Only the operator has permissions.
type fakeAccess struct{ asked []string }

func (d *fakeAccess) Verify(_ context.Context, token string) (authn.Principal, error) {
	switch token {
	case "operator":
		return authn.Principal{Name: "admin"}, nil
	case "nobody":
		return authn.Principal{ID: "00000000-0000-4000-8000-000000000001", Name: "nobody", AppID: "app"}, nil
	}
	return authn.Principal{}, &gallery.Error{Kind: gallery.ErrUnauthenticated, Message: "no"}
}

func (d *fakeAccess) Check(ctx context.Context, action, scope string) error {
	d.asked = append(d.asked, action+" "+scope)
	if p, _ := authn.From(ctx); p.Operator() {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrForbidden, Message: "secret-group"}
}

func (*fakeAccess) ReachBelow(context.Context, string, string) (none rbac.Reach) { return none }

type names struct{}

func (n names) In(context.Context, string, string) (authz.Names, resource.Scope, error) {
	return n, resource.Scope{Subscription: "s"}, nil
}
func (names) CheckGroup(string) error { return nil }
func (names) Subscription() string    { return "/subscriptions/s" }
func (names) Gallery(g string) string {
	return "/subscriptions/s/resourceGroups/secret-group/galleries/" + g
}
func (n names) Image(g, i string) string      { return n.Gallery(g) + "/images/" + i }
func (n names) Version(g, i, v string) string { return n.Image(g, i) + "/versions/" + v }
func (names) Upload(string) authz.Target {
	return authz.Target{Scope: "/subscriptions/s", Action: "x/write"}
}

// reached marks a request that got as far as a service. The services in these tests panic.
const reached = "reached"

type managed struct{}

func (managed) Barrier(context.Context, string) (time.Duration, bool, error) { return 0, false, nil }
func (managed) Fresh(context.Context, gallery.GalleryRef) error              { return nil }

// absentServices returns services whose use cases panic when they are called.
func absentServices() manage.Services {
	s := service.New(service.Options{}).ForV1()
	s.Reads = managed{}
	return s
}

type leads struct{ Leadership }

func (leads) IsLeader() bool                        { return true }
func (leads) WaitLeaderReady(context.Context) error { return nil }
func (leads) Applied() uint64                       { return 1 }

func (leads) WaitLeader(context.Context) (gallery.NodeID, error) { return "", nil } // the ID of this node

type board struct{ status.Service }
type uploads struct {
	chunks.Uploads
	holder gallery.NodeID // of every upload; empty is this node
}
type disks struct{ chunks.Disks }

func (board) Ready() error { return nil }

func (board) ServesPulls(context.Context) error { return nil }

// newHandler returns the client API of a node with the given Raft role and without services.
func newHandler(d *fakeAccess, leader Leadership, peers *peer.Client, caughtUp bool) http.Handler {
	log, services := slog.New(slog.DiscardHandler), absentServices()
	rt := New(Options{Leader: leader, Peers: peers, Uploads: uploads{}, Reads: freshness{caughtUp: caughtUp}, Log: log})
	mux, health := rt.NewMux(d, names{}, services.Reads), status.Health(board{}, board{})
	return rt.Handler(Handlers{Mux: mux, Verifier: d,
		V1: apitable.Handlers{
			Manage:  manage.New(manage.Options{Services: services, Origin: rt, API: mux, Log: log}),
			Chunks:  chunks.New(uploads{}, disks{}, 8, log),
			Files:   fileserver.New(fileserver.Options{Origin: rt, Log: log}),
			Status:  status.New(board{}, log),
			Metrics: func(http.ResponseWriter, *http.Request) { panic(reached) },
			Join:    http.NotFound,
		},
		ARM:    rt.ARM(azure.Options{Verifier: d, Access: everything{}, Clock: steady.System{}}),
		STS:    rt.STS(tokens{}, func(string) bool { return true }),
		Direct: map[string]http.Handler{"GET /livez": health, "GET /readyz": health, "GET /pullz": health}})
}

func newLeader(d *fakeAccess) http.Handler {
	h := newHandler(d, leads{}, &peer.Client{}, true)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if recover() != nil {
				w.Header().Set("Test", reached)
			}
		}()
		h.ServeHTTP(w, r)
	})
}

type tokens struct{ sts.Service }

func (tokens) Names() (sts.Names, error) { return sts.Names{Audience: "a"}, nil }

var variable = regexp.MustCompile(`\{\w+\}`)

func ask(h http.Handler, token string, pattern string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(pattern, " ")
	path = variable.ReplaceAllStringFunc(path, func(v string) string {
		return map[string]string{"{v}": "1.0.0", "{lun}": "os"}[v] + strings.Repeat("x", map[bool]int{true: 0, false: 1}[v == "{v}" || v == "{lun}"])
	})
	r := httptest.NewRequest(method, path, strings.NewReader("{}"))
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// authorizedByHandler lists the routes without a permission check in the table. Their handlers check what the body
// names, or respond only about the caller.
var authorizedByHandler = []string{
	"GET /v1/feeds", "POST /v1/feeds", "GET /v1/feeds/{feed}", "POST /v1/feeds/{feed}/rotate", "DELETE /v1/feeds/{feed}",
	"GET /v1/hosts", "GET /v1/rollouts", "GET /v1/wave-rollouts", "POST /v1/agent/sync",
	"GET /v1/mirrors", "DELETE /v1/acl/assignments", "POST /v1/dry-runs",
	"GET /v1/catalog/{kind}", "GET /v1/activity", "GET /v1/requests/{id}",
	"POST /v1/uploads", "POST /v1/uploads/{id}/open", "GET /v1/acl/me", "POST /v1/acl/assignments", "DELETE /v1/acl/assignments/{id}"}

// The router's own errors have the format of the API that the request was for.
func TestErrorsUseTheFormatOfTheirAPI(t *testing.T) {
	for _, test := range []struct {
		method, path, catching, leaderless string
	}{
		{"PUT", "/subscriptions/00000000-0000-4000-8000-000000000001/resourceGroups/g?api-version=2021-04-01", `{"error":{"code":"ServiceUnavailable"`, `{"error":{"code":"ServiceUnavailable"`},
		{"POST", "/v1/join", "", `"code":"NoLeader"`},
		{"PUT", "/v1/galleries/g", `"code":"Unavailable"`, `"code":"NoLeader"`},
	} {
		for state, want := range map[string]string{"catching up": test.catching, "without a leader": test.leaderless} {
			if want == "" {
				continue
			}
			h := newHandler(&fakeAccess{}, lost{}, &peer.Client{}, state != "catching up")
			r := httptest.NewRequest(test.method, test.path, strings.NewReader("{}"))
			r.Header.Set("Authorization", "Bearer operator")
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if w.Code != 503 || !strings.Contains(w.Body.String(), want) || w.Header().Get("Retry-After") == "" {
				t.Errorf("%s %s, %s: %d, Retry-After %q, %s; want 503 with %s", test.method, test.path, state, w.Code, w.Header().Get("Retry-After"), w.Body, want)
			}
		}
	}
}

// A body that is too large to forward gets a permanent error. After a temporary one, the client would retry forever.
func TestBodiesThatCannotBeForwarded(t *testing.T) {
	h := newHandler(&fakeAccess{}, lost{}, &peer.Client{}, true)
	const path = "/subscriptions/00000000-0000-4000-8000-000000000001/resourceGroups/g?api-version=2021-04-01"
	for name, test := range map[string]struct {
		body io.Reader
		want int
		code string
	}{
		"too large": {strings.NewReader(strings.Repeat("x", maxBody+1)), http.StatusRequestEntityTooLarge, `"code":"RequestEntityTooLarge"`},
		"cut off":   {iotest.ErrReader(io.ErrUnexpectedEOF), http.StatusBadRequest, `"code":"InvalidParameter"`},
	} {
		r := httptest.NewRequest("PUT", path, test.body)
		r.Header.Set("Authorization", "Bearer operator")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != test.want || !strings.Contains(w.Body.String(), test.code) {
			t.Errorf("%s: %d %s, want %d with %s", name, w.Code, w.Body, test.want, test.code)
		}
	}
}

// lost is a node that knows no leader.
type lost struct{ Leadership }

func (lost) IsLeader() bool { return false }
func (lost) WaitLeader(context.Context) (gallery.NodeID, error) {
	return "", errors.New("no leader is known")
}

type everything struct{ azure.Access }

// TestEveryRoute calls each route without a token, as the operator, and as a principal without a role (S1).
func TestEveryRoute(t *testing.T) {
	for _, route := range (apitable.Handlers{}).Table() {
		if route.Public() {
			continue
		}
		name := route.Pattern
		rule := strings.Replace(name, "catalog/{kind}", "catalog/community", 1)
		d := &fakeAccess{}
		h := newLeader(d)
		if w := ask(h, "", rule); w.Code != http.StatusUnauthorized || w.Header().Get("Test") != "" {
			t.Errorf("%s without a token: %d", name, w.Code)
		}
		if w := ask(h, "operator", rule); w.Code == http.StatusForbidden || w.Code == http.StatusNotFound || w.Code == http.StatusMethodNotAllowed {
			t.Errorf("%s for the operator: %d %s", name, w.Code, w.Body)
		}
		if slices.Contains(authorizedByHandler, name) {
			continue
		}
		if len(d.asked) != 1 || !strings.Contains(d.asked[0], "/") || strings.HasPrefix(d.asked[0], " ") {
			t.Errorf("%s: asked %q, want one action at one scope", name, d.asked)
		}
		w := ask(h, "nobody", rule)
		if w.Code != http.StatusForbidden || w.Header().Get("Test") != "" {
			t.Errorf("%s for somebody without a role: %d %s, want 403 before the handler", name, w.Code, w.Body)
		}
		if strings.Contains(w.Body.String(), "secret-group") {
			t.Errorf("%s reveals the resource group: %s", name, w.Body)
		}
	}
}

// An unknown path gives 404 with a token and 401 without one.
func TestUnknownPaths(t *testing.T) {
	h := newLeader(&fakeAccess{})
	for _, path := range []string{"/v1/nothing", "/v1/galleries/g/nothing", "/v3"} {
		if w := ask(h, "nobody", "GET "+path); w.Code != http.StatusNotFound {
			t.Errorf("%s: %d, want 404", path, w.Code)
		}
		if w := ask(h, "", "GET "+path); w.Code != http.StatusUnauthorized {
			t.Errorf("%s without a token: %d, want 401", path, w.Code)
		}
	}
}

// These paths need no token and are not redirected.
func TestOpenPaths(t *testing.T) {
	h := newLeader(&fakeAccess{})
	for path, want := range map[string]int{"/livez": 200, "/readyz": 200, "/pullz": 200, "//metadata/endpoints?api-version=2018-01-01": 200, "/metadata/endpoints": 200, "/adfs/.well-known/openid-configuration": 200} {
		r := httptest.NewRequest("GET", "https://x"+path, nil)
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, r); w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
}
