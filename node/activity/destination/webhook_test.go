package destination

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/node/config"
)

func TestWebhookCAFileWithByteOrderMark(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	hook := &config.Webhook{URL: server.URL, CAFile: filepath.Join(t.TempDir(), "ca.crt")}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(hook.CAFile, append([]byte("\ufeff"), ca...), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := post(t.Context(), hook, "", []gallery.Event{{}}); err != nil {
		t.Error(err)
	}
}

// numbered returns events with the sequence numbers 1 to n.
func numbered(n uint64) (events []gallery.Event) {
	for i := range n {
		events = append(events, gallery.Event{Sequence: i + 1})
	}
	return events
}

func TestWebhookHalvesABatchThatIsTooLarge(t *testing.T) {
	var got []uint64
	limit := 3
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var batch []cloudEvent
		if err := json.NewDecoder(r.Body).Decode(&batch); err != nil || len(batch) > limit {
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			return
		}
		for _, e := range batch {
			got = append(got, e.Data.Sequence)
		}
	}))
	defer server.Close()
	if err := post(t.Context(), &config.Webhook{URL: server.URL}, "", numbered(9)); err != nil || fmt.Sprint(got) != "[1 2 3 4 5 6 7 8 9]" {
		t.Errorf("received %v, %v", got, err)
	}
	limit = 0
	if err := post(t.Context(), &config.Webhook{URL: server.URL}, "", numbered(9)); !errors.Is(err, errTooLarge) {
		t.Errorf("a receiver that takes nothing: %v", err)
	}
}

func TestStructuredWebhookBehindAProxy(t *testing.T) {
	origin := httptest.NewServer(http.NotFoundHandler())
	defer origin.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var e cloudEvent
		err := json.NewDecoder(r.Body).Decode(&e)
		if err != nil || r.RequestURI != origin.URL+"/" || r.Header.Get("Content-Type") != "application/cloudevents+json; charset=utf-8" {
			t.Errorf("%s with %v: %v", r.RequestURI, r.Header, err)
		}
		if e.Data.Sequence == 3 {
			w.Header().Set("Retry-After", "120")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	defer proxy.Close()
	err := post(t.Context(), &config.Webhook{URL: origin.URL, Mode: "structured", Proxy: proxy.URL}, "", numbered(5))
	if stopped, ok := errors.AsType[*Interrupted](err); !ok || stopped.Delivered != 2 || stopped.RetryAfter != 2*time.Minute {
		t.Errorf("got %#v", err)
	}
}
