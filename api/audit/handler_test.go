package audit

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"loggia/gallery"
)

func TestWhichRequestsAreRecorded(t *testing.T) {
	for _, c := range []struct {
		method    string
		status    int
		forwarded bool
		want      string
	}{
		{"GET", 200, false, ""},
		{"GET", 404, false, ""},
		{"PUT", 412, false, ""},
		{"GET", 403, false, "Security Failed Forbidden 192.0.2.1 "},
		{"PUT", 400, true, "Administrative Failed BadRequest 198.51.100.7 "},
		{"DELETE", 204, false, "Administrative Succeeded  192.0.2.1 nothing to delete"},
	} {
		r := httptest.NewRequest(c.method, "/", nil)
		r.Header.Set(addressHeader, "198.51.100.7")
		r.Header.Set("If-None-Match", "*")
		got := ""
		Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			Attempt(r.Context(), "a/b", "/id", c.method != "GET")
			w.WriteHeader(c.status)
		}), func(e gallery.Event) {
			got += fmt.Sprintf("%s %s %s %s %s", e.Category, e.Status, e.Code, e.Address, e.Note)
		}, nil, func(*http.Request) bool { return c.forwarded }).ServeHTTP(httptest.NewRecorder(), r)
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
