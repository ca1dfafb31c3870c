package chunks

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/testing/harness/bubble"
)

func TestOnlyTheOverloadingTenantGets429(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		done := make(chan struct{})
		defer close(done)
		h := &Handler{log: slog.New(slog.DiscardHandler)}
		serve := h.admit(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/slow" {
				<-done
			}
		})
		request := func(tenant gallery.TenantID, path string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			serve(w, httptest.NewRequestWithContext(authn.With(t.Context(), authn.Principal{Tenant: tenant}), "POST", path, nil))
			return w
		}
		for range readLimits.Capacity {
			go request("a", "/slow")
		}
		synctest.Wait()
		if w := request("b", "/"); w.Code != http.StatusOK {
			t.Errorf("another tenant: status %d", w.Code)
		}
		if w := request("a", "/"); w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" {
			t.Errorf("status %d, headers %v", w.Code, w.Header())
		}
	})
}
