package router

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/internal/admission"
)

func TestOnlyPollsAreRefusedUnderOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handler := New(Options{Intake: admission.NewIntake(1)}).admitHosts(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
		send := func(host, method, path string) *httptest.ResponseRecorder {
			w, ctx := httptest.NewRecorder(), authn.With(t.Context(), authn.Principal{Host: gallery.HostID(host)})
			r := httptest.NewRequestWithContext(ctx, method, path, nil)
			if host != "old" {
				r.Header.Set("Loggia-Deferrable", "1")
			}
			handler.ServeHTTP(w, r)
			return w
		}
		const poll, version = "/v1/agent/sync", "/v1/galleries/disks/images/i/versions/1.0.0"
		var storm sync.WaitGroup
		defer storm.Wait()
		flood := func(hosts int) {
			for i := range 600 {
				storm.Go(func() { send(fmt.Sprint(i%hosts), http.MethodGet, version) })
			}
			synctest.Wait()
		}
		if flood(1); send("h", http.MethodPost, poll).Code != http.StatusOK {
			t.Error("one host has filled the queue")
		}
		flood(600)
		began := time.Now()
		if w := send("h", http.MethodPost, poll); w.Code != http.StatusTooManyRequests || w.Header().Get("Retry-After") == "" {
			t.Errorf("poll: %d %v", w.Code, w.Header())
		}
		if send("", http.MethodPost, "/v1/hosts").Code != http.StatusOK ||
			send("h", http.MethodPost, version+"/disks/os/frames").Code != http.StatusOK || time.Since(began) > 0 {
			t.Error("an operator or a download was held up")
		}
		storm.Go(func() {
			if send("old", http.MethodPost, poll).Code != http.StatusOK {
				t.Error("an agent of 0.4.0 was refused")
			}
		})
		if send("h", http.MethodGet, version).Code != http.StatusOK || time.Since(began) == 0 {
			t.Error("a lookup must wait and succeed")
		}
	})
}
