package audit

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"loggia/gallery"
)

func TestSourcesAreLoggedUnlessTheWriteIsRefused(t *testing.T) {
	for status, want := range map[int]bool{200: true, 409: false, 503: true} {
		logged := false
		Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			Source(r.Context(), "Microsoft.Compute/snapshots", "/source")
			Committed(r.Context())
			w.WriteHeader(status)
		}), func(e gallery.Event) { logged = e.Resource == "/source" }, nil, func(*http.Request) bool { return false },
		).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("PUT", "/", nil))
		if logged != want {
			t.Errorf("status %d: logged %t, want %t", status, logged, want)
		}
	}
}
