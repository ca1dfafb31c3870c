package client

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	v1 "loggia/api/v1"
	"loggia/internal/paging"
)

func TestARepeatedPageIsAnError(t *testing.T) {
	pages := map[string]string{
		"/things":      `{"value":[1],"nextLink":"/things?page=2"}`,
		"/v1/hosts":    `{"value":[{"name":"a"}],"next":"a"}`,
		"/v1/status":   `{"next":"a"}`,
		"/v1/activity": `{"next":7}`,
	}
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set(v1.PositionHeader, "set")
		fmt.Fprint(w, pages[r.URL.Path])
	}))
	defer server.Close()
	c, err := New(Options{Addresses: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	c.http = server.Client()

	repeated := func(_ any, err error) {
		t.Helper()
		if !errors.Is(err, paging.ErrRepeated) {
			t.Errorf("got %v", err)
		}
	}
	repeated(ARMList[int](t.Context(), c, ARMRequest{Path: "/things"}))
	repeated(c.Hosts(t.Context(), v1.HostQuery{After: "a"}))
	repeated(c.QueryStatus(t.Context(), v1.StatusQuery{After: "a"}))
	repeated(c.Activity(t.Context(), v1.ActivityQuery{Cursor: 7}))
	repeated(c.Activity(t.Context(), v1.ActivityQuery{Cursor: 9, OldestFirst: true}))
}
