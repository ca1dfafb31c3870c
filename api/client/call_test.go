package client

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/ports"
)

// lossy is a node that receives requests but loses its first responses.
type lossy struct {
	mu   sync.Mutex
	lost int      // responses still to lose
	ids  []string // the idempotency keys received
}

func (l *lossy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ids = append(l.ids, r.Header.Get(v1.RequestIDHeader))
	if l.lost--; l.lost >= 0 {
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(http.StatusNoContent)
}

func clientOf(t *testing.T, h http.Handler) *Client {
	t.Helper()
	node := httptest.NewTLSServer(h)
	t.Cleanup(node.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, []byte(pemOf(node.Certificate())), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := New(Options{Addresses: []string{node.URL}, CACert: ca})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// A write whose response was lost is retried with the same idempotency key.
func TestLostResponse(t *testing.T) {
	l := &lossy{lost: 1}
	if err := clientOf(t, l).DeleteVersion(t.Context(), "g", "i", "1.0.0", Precondition{}); err != nil {
		t.Fatal(err)
	}
	if len(l.ids) != 2 || l.ids[0] == "" || l.ids[0] != l.ids[1] {
		t.Errorf("requests with the ids %q", l.ids)
	}
}

// The outcome is unknown only for a write that a node may have received.
func TestOutcome(t *testing.T) {
	c := clientOf(t, &lossy{lost: 100})
	id := map[string]string{v1.RequestIDHeader: "one"}
	if err := c.once(t.Context(), call{method: remove, path: "/x", header: id}); !errors.Is(err, gallery.ErrUnknownOutcome) {
		t.Errorf("a write without a response: %v", err)
	}
	if err := c.once(t.Context(), call{method: get, path: "/x"}); !errors.Is(err, gallery.ErrUnavailable) {
		t.Errorf("a read without a response: %v", err)
	}
	unused, err := ports.Address()
	if err != nil {
		t.Fatal(err)
	}
	c.bases[0].Host = unused
	if err := c.once(t.Context(), call{method: remove, path: "/x", header: id}); !errors.Is(err, gallery.ErrUnavailable) {
		t.Errorf("a write to an unreachable node: %v", err)
	}
}

// dying is a node that receives one request and then refuses a number of connections.
type dying struct {
	refuses, came int
	ids           map[string]bool
}

func (d *dying) RoundTrip(r *http.Request) (*http.Response, error) {
	if d.came++; d.came > 1 && d.came <= 1+d.refuses {
		return nil, errors.New("connection refused")
	}
	d.ids[r.Header.Get(v1.RequestIDHeader)] = true
	httptrace.ContextClientTrace(r.Context()).WroteHeaders()
	if d.came == 1 {
		return nil, errors.New("connection reset")
	}
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
}

// The client waits for a node that died after receiving a write. If the node does not return in time, the outcome is
// unknown.
func TestNodeDiesWithAWrite(t *testing.T) {
	for _, tc := range []struct {
		refuses int
		waits   time.Duration
		want    error
	}{{5, time.Hour, nil}, {1000, time.Hour, gallery.ErrUnknownOutcome}, {1000, time.Second, gallery.ErrUnknownOutcome}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(context.Background(), tc.waits)
			defer cancel()
			c, err := New(Options{Addresses: []string{"https://node"}})
			if err != nil {
				t.Fatal(err)
			}
			d := &dying{refuses: tc.refuses, ids: map[string]bool{}}
			c.http.Transport = d
			if err := c.DeleteVersion(ctx, "g", "i", "1.0.0", Precondition{}); !errors.Is(err, tc.want) {
				t.Errorf("after %d refusals, %s: %v, want %v", tc.refuses, tc.waits, err, tc.want)
			}
			if len(d.ids) != 1 {
				t.Errorf("requests with the ids %v", d.ids)
			}
		})
	}
}
