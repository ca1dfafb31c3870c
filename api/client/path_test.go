package client

import (
	"errors"
	"net/http"
	"testing"
	"time"

	"loggia/gallery"
)

func TestANameIsOneSegment(t *testing.T) {
	var got string
	mux := http.NewServeMux()
	serve := func(w http.ResponseWriter, r *http.Request) {
		got = r.PathValue("name")
		healthyNode(w, r)
	}
	mux.HandleFunc("/v1/acl/principals/{name}", serve)
	mux.HandleFunc("/subscriptions/{name}", serve)
	c, node := restartingNode(t, responseOf(mux.ServeHTTP), time.Hour)
	ctx := t.Context()
	refused := []error{c.DeletePrincipal(ctx, "../../galleries/x"), errOf(c.ARM(ctx, ARMRequest{Path: "/subscriptions/a/.."}, nil))}
	for _, name := range []string{"", ".", "..", "../galleries/x", "g/images/i/versions/1.0.0"} {
		refused = append(refused, c.DeleteHost(ctx, name, Precondition{}), errOf(c.Disk(name, "i", "1.0.0", -1).Tree(ctx)))
	}
	for i, err := range refused {
		if gallery.KindOf(err) != gallery.ErrInvalid || len(node.keys) > 0 {
			t.Errorf("call %d: %v, after %d requests", i, err, len(node.keys))
		}
	}
	for _, name := range []string{"/staff/ops", "ci/groups/ops", "a%2Fb", "100% ü?#", "a..b"} {
		if err := c.DeletePrincipal(ctx, name); err != nil || got != name {
			t.Errorf("%q arrived as %q: %v", name, got, err)
		}
	}
	if _, err := c.ARM(ctx, ARMRequest{Path: "/subscriptions/a (%41)"}, nil); err != nil || got != "a (%41)" {
		t.Errorf("ARM got %q: %v", got, err)
	}
}

func TestRedirectsKeepTheResource(t *testing.T) {
	for _, tc := range []struct {
		status int
		to     string
		want   error
	}{
		{307, "https://other/v1/hosts/h", nil},
		{307, "https://other/v1/galleries/h", ErrRejected},
		{307, "https://other/v1/hosts/h?subscription=s", ErrRejected},
		{307, "http://other/v1/hosts/h", ErrRejected},
		{307, "https://node/v1/hosts/h", ErrRejected},
		{302, "https://other/v1/hosts/h", ErrRejected}, // would become a GET, which succeeds
	} {
		c, _ := restartingNode(t, responseOf(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Host == "node" {
				http.Redirect(w, r, tc.to, tc.status)
			} else {
				healthyNode(w, r)
			}
		}), time.Hour)
		if err := c.DeleteHost(t.Context(), "h", Precondition{}); !errors.Is(err, tc.want) {
			t.Errorf("%d to %s: %v", tc.status, tc.to, err)
		}
	}
}
