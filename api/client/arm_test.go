package client

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"loggia/api/azure/fault"
	"loggia/gallery"
)

func TestARMFollowsLinksOnItsOwnNode(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.RequestURI() {
		case "/things?api-version=1":
			fmt.Fprint(w, `{"value":[1],"nextLink":"http://`+r.Host+`/things?api-version=1&page=2"}`)
		case "/things?api-version=1&page=2":
			fmt.Fprint(w, `{"value":[2]}`)
		case "/things/1?api-version=1":
			w.Header().Set("Azure-AsyncOperation", "http://"+r.Host+"/operation?api-version=2")
			w.WriteHeader(http.StatusAccepted)
		case "/operation?api-version=2":
			fmt.Fprint(w, `{"status":"Failed","error":{"code":"ImportFailed","message":"no"}}`)
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"error":{"code":"ResourceNotFound","message":"no"}}`)
		}
	}))
	defer server.Close()
	c, err := New(Options{Addresses: []string{server.URL}, Subscription: "for /v1 only"})
	if err != nil {
		t.Fatal(err)
	}
	c.http = server.Client()
	ctx := t.Context()
	if all, err := ARMList[int](ctx, c, ARMRequest{Path: "/things", APIVersion: "1"}); !slices.Equal(all, []int{1, 2}) {
		t.Errorf("list: %v, %v", all, err)
	}
	started, err := c.ARM(ctx, ARMRequest{Method: http.MethodDelete, Path: "/things/1", APIVersion: "1"}, new(any))
	if err != nil {
		t.Fatal(err)
	}
	var f *fault.Fault
	if err := c.WaitARM(ctx, started); !errors.As(err, &f) || f.Code != fault.ImportFailed {
		t.Errorf("operation: %v", err)
	}
	if _, err := c.ARM(ctx, ARMRequest{Path: "/missing"}, nil); !errors.Is(err, gallery.ErrNotFound) {
		t.Errorf("missing resource: %v", err)
	}
}
