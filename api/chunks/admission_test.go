package chunks

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/internal/admission"
)

func TestOnlyTheOverloadingTenantGets429(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		done := make(chan struct{})
		defer close(done)
		h := &Handler{log: slog.New(slog.DiscardHandler)}
		queue := newReadQueue(192)
		serve := func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/slow" {
				<-done
			}
		}
		request := func(tenant gallery.TenantID, path string) *httptest.ResponseRecorder {
			w := httptest.NewRecorder()
			h.admit(queue, serve, w, httptest.NewRequestWithContext(authn.With(t.Context(), authn.Principal{Tenant: tenant}), "POST", path, nil))
			return w
		}
		for range 192 {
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

func TestFullQueueAsksToWaitAsLongAsItsRequestsDo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := newReadQueue(16)
		acquire := func(tenant string, user int) (*admission.Slot, time.Duration) {
			return queue.acquire(admission.WithClient(t.Context(), admission.Owner{Tenant: tenant, User: strconv.Itoa(user)}, nil))
		}
		time.Sleep(time.Hour)
		for user := range maxQueued + 16 {
			go acquire("a", user)
			synctest.Wait()
		}
		for _, waited := range []time.Duration{0, 2 * time.Second} {
			time.Sleep(waited)
			other, _ := acquire("b", 0)
			other.Release()
			if slot, after := acquire("a", -1); slot != nil || after != max(standstillFactor*waited, minRetryAfter) {
				t.Errorf("after %v, a request should retry in %v", waited, after)
			}
		}
	})
}

func TestOnlySomeRefusedConnectionsStayOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue := newReadQueue(1)
		for range 2 {
			for n := range keptPerSlot + 1 {
				if kept := queue.keepConnection(httptest.NewRecorder(), httptest.NewRequest("POST", "/", nil), time.Second); kept != (n < keptPerSlot) {
					t.Errorf("connection %d stays open: %t", n, kept)
				}
			}
			time.Sleep(2 * time.Second)
		}
	})
}
