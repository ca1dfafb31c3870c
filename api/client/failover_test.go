package client

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// hosts serves each address with its handler. A nil handler refuses connections.
type hosts map[string]http.HandlerFunc

func (h hosts) RoundTrip(r *http.Request) (*http.Response, error) {
	if h[r.URL.Host] == nil {
		return nil, errors.New("connection refused")
	}
	w := httptest.NewRecorder()
	h[r.URL.Host](w, r)
	return w.Result(), r.Context().Err()
}

// clientFor returns a client with one address for each handler.
func clientFor(t *testing.T, handlers ...http.HandlerFunc) *Client {
	t.Helper()
	transport, o := hosts{}, Options{}
	for i, h := range handlers {
		name := string(rune('a' + i))
		transport[name], o.Addresses = h, append(o.Addresses, "https://"+name)
	}
	c, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	c.http.Transport = transport
	return c
}

func healthyNode(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodDelete {
		w.WriteHeader(http.StatusNoContent)
		return
	}
	respond.JSON(w, http.StatusOK, v1.Gallery{Name: "g"})
}

func failingNode(kind gallery.Kind) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		status, e := v1.FromError(kind)
		respond.JSON(w, status, v1.ErrorBody{Error: e})
	}
}

func failingProxy(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "<html>\x1b[2J", status) }
}

func TestNextAddressIsTried(t *testing.T) {
	for name, tc := range map[string]struct {
		first, second http.HandlerFunc
		read, write   error
	}{
		"starting node":        {failingNode(gallery.ErrUnavailable), healthyNode, nil, nil},
		"partitioned node":     {failingNode(gallery.ErrNoLeader), healthyNode, nil, nil},
		"proxy without nodes":  {failingProxy(502), healthyNode, nil, nil},
		"another web server":   {failingProxy(404), healthyNode, nil, nil},
		"a final response":     {failingNode(gallery.ErrRevoked), healthyNode, gallery.ErrRevoked, gallery.ErrRevoked},
		"down and partitioned": {nil, failingNode(gallery.ErrNoLeader), gallery.ErrNoLeader, gallery.ErrNoLeader},
		"gateway timeout":      {failingProxy(504), nil, gallery.ErrUnavailable, gallery.ErrUnknownOutcome},
		"temporary wins":       {failingProxy(403), failingProxy(503), gallery.ErrUnavailable, gallery.ErrUnavailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			if _, err := clientFor(t, tc.first, tc.second).Gallery(t.Context(), "g"); !errors.Is(err, tc.read) {
				t.Errorf("%s: read: %v, want %v", name, err, tc.read)
			}
			if err := clientFor(t, tc.first, tc.second).DeleteGallery(t.Context(), "g", Precondition{}); !errors.Is(err, tc.write) {
				t.Errorf("%s: write: %v, want %v", name, err, tc.write)
			}
		})
	}
}

func TestPermanentProxyErrorsEndAtOnce(t *testing.T) {
	for status, advice := range map[int]string{400: "check that the address", 401: "Authorization", 403: "Authorization",
		404: "check that the address", 405: "methods", 413: "client_max_body_size", 431: "headers", 501: "methods"} {
		synctest.Test(t, func(t *testing.T) {
			c, began := clientFor(t, failingProxy(status)), time.Now()
			_, pullErr := c.Disk("g", "i", "1.0.0", -1).Tree(t.Context())
			_, _, loginErr := c.LoginWithSecret(t.Context(), "id", "secret")
			for _, err := range []error{pullErr, loginErr, c.DeleteGallery(t.Context(), "g", Precondition{})} {
				if !errors.Is(err, ErrRejected) || resumable(err) || errors.Is(err, gallery.ErrNotFound) || gallery.TooLarge(err) != (status == 413) ||
					!strings.Contains(err.Error(), advice) || strings.Contains(err.Error(), "html") {
					t.Errorf("%d: %v", status, err)
				}
			}
			if took := time.Since(began); took > 0 {
				t.Errorf("%d: retried for %s", status, took)
			}
		})
	}
}
