package authz

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"loggia/api/resource"
	"loggia/gallery"
)

// switchable is an Access whose permission the test can revoke.
type switchable struct {
	Access
	no bool
}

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

func serve(g *Guard, rule Rule, h http.HandlerFunc) http.Handler {
	mux := http.NewServeMux()
	mux.Handle(rule.Path, g.Protect(rule, h))
	return mux
}

func TestStill(t *testing.T) {
	a := &switchable{}
	g := New(a, nowhere{}, func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusForbidden) })
	var before, after error
	m := serve(g, Rule{Path: "/v1/galleries/{g}", Action: "x/read", At: Gallery}, func(_ http.ResponseWriter, r *http.Request) {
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
}

type refusing struct {
	Access
	err error
}

func (r *refusing) Check(context.Context, string, string) error { return r.err }

func TestSharedRouteNoticesRevokedToken(t *testing.T) {
	access := &refusing{err: gallery.ErrForbidden}
	g := New(access, nowhere{}, func(_ http.ResponseWriter, _ *http.Request, err error) {
		t.Errorf("a consumer without a role was refused: %v", err)
	})
	var after error
	rule := Rule{Path: "/v1/galleries/{g}/images", Action: "x/read", At: Gallery, Shared: true}
	m := serve(g, rule, func(_ http.ResponseWriter, r *http.Request) {
		access.err = gallery.ErrUnauthenticated
		after = Still(r.Context())
	})
	m.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/galleries/community:g/images", nil))
	if !errors.Is(after, gallery.ErrUnauthenticated) {
		t.Errorf("after the revocation: got %v", after)
	}
}
