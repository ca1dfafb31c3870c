package data

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"loggia/gallery"
	"loggia/testing/harness/bubble"
)

func TestAdmissionPrefersThePrincipalWithFewerSlots(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAdmission(2)
		admitted := make(chan gallery.PrincipalID, 4)
		for _, principal := range []gallery.PrincipalID{"fleet", "fleet", "fleet", "single"} {
			go func() {
				if a.acquire(t.Context(), principal) {
					admitted <- principal
				}
			}()
			synctest.Wait()
		}
		for i, want := range []gallery.PrincipalID{"fleet", "fleet", "single", "fleet"} {
			if got := <-admitted; got != want {
				t.Fatalf("admission %d went to %s, want %s", i, got, want)
			}
			a.release(want)
			synctest.Wait()
		}
	})
}

func TestOverloadGets429(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		done := make(chan struct{})
		defer close(done)
		h := &handler{log: slog.New(slog.DiscardHandler)}
		serve := h.admit(func(http.ResponseWriter, *http.Request) { <-done })
		for range maxActiveReads {
			go serve(httptest.NewRecorder(), httptest.NewRequest("POST", "/", nil))
		}
		synctest.Wait()
		w := httptest.NewRecorder()
		serve(w, httptest.NewRequest("POST", "/", nil))
		if w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" {
			t.Errorf("status %d, headers %v", w.Code, w.Header())
		}
	})
}
