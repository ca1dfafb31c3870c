package oci

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"loggia/api/apitest"
	"loggia/api/feed"
	"loggia/gallery"
)

// failingCatalog refuses every request with one error. testing/e2e has the tests with a real catalog.
type failingCatalog struct{ kind gallery.Kind }

func (c failingCatalog) Authenticate(context.Context, string) error {
	return &gallery.Error{Kind: c.kind, Message: "the cause"}
}

func (c failingCatalog) Open(ctx context.Context, _, password string) (feed.Feed, error) {
	return nil, c.Authenticate(ctx, password)
}

func (c failingCatalog) OpenSimplestreams(ctx context.Context, address, password string) (feed.Feed, error) {
	return c.Open(ctx, address, password)
}

func refusal(t *testing.T, kind gallery.Kind, path string) (*httptest.ResponseRecorder, registryError) {
	t.Helper()
	w := httptest.NewRecorder()
	base := apitest.Router{URL: "https://node"}
	Handler(failingCatalog{kind}, nil, base, slog.New(slog.DiscardHandler)).ServeHTTP(w, &http.Request{Method: "GET", URL: &url.URL{Path: path}})
	var body struct{ Errors []registryError }
	if err := json.Unmarshal(w.Body.Bytes(), &body); err != nil || len(body.Errors) != 1 {
		t.Fatalf("GET %q: %d %s", path, w.Code, w.Body)
	}
	return w, body.Errors[0]
}

func TestErrorsOfTheNode(t *testing.T) {
	for _, c := range []struct {
		kind         gallery.Kind
		status       int
		code, header string
	}{
		{gallery.ErrExpired, 401, "UNAUTHORIZED", "WWW-Authenticate"},
		{gallery.ErrRevoked, 403, "DENIED", ""},
		{gallery.ErrLimit, 429, "TOOMANYREQUESTS", ""},
		{gallery.ErrNoLeader, 503, "UNAVAILABLE", "Retry-After"},
		{gallery.ErrInternal, 500, "UNKNOWN", ""},
	} {
		w, e := refusal(t, c.kind, "/v2/golden/debian/tags/list")
		if w.Code != c.status || e.Code != c.code || c.header != "" && w.Header().Get(c.header) == "" ||
			strings.Contains(e.Message, "the cause") == (c.kind == gallery.ErrInternal) {
			t.Errorf("%+v: got %d %+v %v", c, w.Code, e, w.Header())
		}
	}
}

// FuzzPath checks that every path gets a registry error, and that none can add a parameter to the challenge.
func FuzzPath(f *testing.F) {
	for _, path := range []string{"", "a/b/tags/list", `a/b",realm="x/blobs/sha256:0`, "a/manifests/manifests/latest", "a/b\n/tags/list"} {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, path string) {
		if path == "token" {
			return
		}
		w, _ := refusal(t, gallery.ErrUnauthenticated, feed.RegistryPath+path)
		if challenge := w.Header().Get("WWW-Authenticate"); strings.Count(challenge, `"`) > 6 || strings.ContainsAny(challenge, "\\\r\n") {
			t.Errorf("challenge %q", challenge)
		}
	})
}
