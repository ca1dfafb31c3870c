package authz

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"loggia/api/resource"
	"loggia/gallery"
)

// switchable is access that may be taken away.
type switchable struct{ no bool }

func (s *switchable) Check(context.Context, string, string) error {
	if s.no {
		return &gallery.Error{Kind: gallery.ErrForbidden, Message: "over the secret scope"}
	}
	return nil
}

type nowhere struct{ Names }

func (n nowhere) In(context.Context, string, string) (Names, resource.Scope, error) {
	return n, resource.Scope{}, nil
}
func (nowhere) CheckGroup(string) error { return nil }
func (nowhere) Gallery(string) string   { return "/subscriptions/s/secret" }

func TestStill(t *testing.T) {
	a := &switchable{}
	g := New(a, nowhere{}, func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusForbidden) })
	m := g.Mux()
	var before, after error
	m.HandleFunc("GET", galleryPath, func(_ http.ResponseWriter, r *http.Request) {
		before = Still(r.Context())
		a.no = true
		after = Still(r.Context())
	})
	w := httptest.NewRecorder()
	m.ServeHTTP(w, httptest.NewRequest("GET", "/v1/galleries/g", nil))
	if w.Code != 200 || before != nil || !errors.Is(after, gallery.ErrForbidden) || strings.Contains(after.Error(), "secret") {
		t.Errorf("%d, before %v, after %v; want a refusal after, which does not tell the scope", w.Code, before, after)
	}
	w = httptest.NewRecorder()
	if m.ServeHTTP(w, httptest.NewRequest("GET", "/v1/galleries/g", nil)); w.Code != http.StatusForbidden {
		t.Errorf("the next request: %d", w.Code)
	}
	if err := Still(context.Background()); err != nil {
		t.Errorf("a context of no route: %v", err)
	}
	if slices.Contains(g.Unused(), "GET "+galleryPath) || !slices.Contains(g.Unused(), "GET /v1/status") {
		t.Errorf("unused %v", g.Unused())
	}
}

// TestTable holds the shape of the table: each route once, each with an action where it does not ask by itself.
func TestTable(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range table {
		name := r.Method + " " + r.Pattern
		if seen[name] || r.At == nil || !strings.HasPrefix(r.Pattern, "/") {
			t.Errorf("%s stands twice, or has no scope", name)
		}
		seen[name] = true
		if r.Action != "" && !strings.HasSuffix(r.Action, "/read") && !strings.HasSuffix(r.Action, "/write") && !strings.HasSuffix(r.Action, "/delete") && !strings.HasSuffix(r.Action, "/action") {
			t.Errorf("%s: the action %q ends in no verb of Azure", name, r.Action)
		}
		if r.Method == "GET" && r.Action != "" && !strings.HasSuffix(r.Action, "/read") {
			t.Errorf("%s needs %s", name, r.Action)
		}
	}
}

type refusing struct{ err error }

func (r *refusing) Check(context.Context, string, string) error { return r.err }

func TestSharedRouteNoticesRevokedToken(t *testing.T) {
	access := &refusing{gallery.ErrForbidden}
	m := New(access, nowhere{}, func(_ http.ResponseWriter, _ *http.Request, err error) {
		t.Errorf("a consumer without a role was refused: %v", err)
	}).Mux()
	var after error
	m.HandleFunc("GET", galleryPath+"/images", func(_ http.ResponseWriter, r *http.Request) {
		access.err = gallery.ErrUnauthenticated
		after = Still(r.Context())
	})
	m.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/galleries/community:g/images", nil))
	if !errors.Is(after, gallery.ErrUnauthenticated) {
		t.Errorf("after the revocation: got %v", after)
	}
}
