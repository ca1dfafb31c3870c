package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"loggia/api/respond"
	"loggia/api/v1"
)

func page(status int, media, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header()["Content-Type"] = []string{media}
		if body == "" {
			w.Header().Set("Content-Length", "0")
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

var blockPages = map[string]http.HandlerFunc{
	"HTML":  page(200, "text/html", "<html>Blocked</html>"),
	"text":  page(200, "text/plain", "Blocked"),
	"JSON":  page(200, "application/json", `{"status": "blocked", "message": "by policy", "id": "7"}`),
	"empty": page(200, "", ""),
	"202":   page(202, "", ""),
}

func deleteLock(ctx context.Context, c *Client) error {
	return errOf(c.ARM(ctx, ARMRequest{Method: remove, Path: "/subscriptions/s/locks/l"}, nil))
}

func identity(w http.ResponseWriter, _ *http.Request) {
	respond.JSON(w, http.StatusOK, v1.Identity{Kind: "Operator"})
}

func TestBlockPageIsNoSuccess(t *testing.T) {
	calls := map[string]func(context.Context, *Client) error{
		"read":   func(ctx context.Context, c *Client) error { return errOf(c.Gallery(ctx, "g")) },
		"list":   func(ctx context.Context, c *Client) error { return errOf(c.Members(ctx)) },
		"delete": func(ctx context.Context, c *Client) error { return c.DeleteGallery(ctx, "g", Precondition{}) },
		"ARM":    deleteLock,
		"agent":  func(ctx context.Context, c *Client) error { return errOf(c.SyncAgent(ctx, v1.AgentSync{})) },
		"backup": func(ctx context.Context, c *Client) error { return errOf(c.Backup(ctx)) },
		"pull":   repeatingCalls["pull"],
		"login":  repeatingCalls["login"],
	}
	for pageName, blocked := range blockPages {
		someRequests := func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != "/v1/acl/me" {
				blocked(w, r)
				return
			}
			w.Header().Set(v1.PositionHeader, "c:1:1")
			identity(w, r)
		}
		for name, call := range calls {
			synctest.Test(t, func(t *testing.T) {
				for _, firewall := range []http.HandlerFunc{blocked, someRequests} {
					err := call(t.Context(), clientFor(t, firewall))
					if !errors.Is(err, ErrRejected) || !strings.Contains(err.Error(), "firewall") {
						t.Errorf("%s, page %s: %v", name, pageName, err)
					}
				}
			})
		}
		if _, err := clientFor(t, blocked, healthyNode).Gallery(t.Context(), "g"); err != nil {
			t.Errorf("page %s at the first address: %v", pageName, err)
		}
	}
}

// Old releases, and nodes behind some proxies, are heard without their own headers.
func TestResponsesWithoutTheNodesHeader(t *testing.T) {
	checks := 0
	c := clientFor(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/acl/me" {
			checks++
			identity(w, r)
		}
	})
	if err := errors.Join(deleteLock(t.Context(), c), deleteLock(t.Context(), c)); err != nil || checks != 1 {
		t.Errorf("%v after %d checks", err, checks)
	}
}
