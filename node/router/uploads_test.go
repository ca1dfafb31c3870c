package router

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"loggia/api/audit"
	"loggia/api/peer"
	"loggia/gallery"
	"loggia/transfer/publish"
)

func (uploads) Confirm(context.Context, string) error  { return nil }
func (u uploads) Holder(string) (gallery.NodeID, bool) { return u.holder, u.holder != "" }

// forwarder returns the upload routes of a node that does not hold the upload. Served locally, they respond with 418.
func forwarder(t *testing.T, dial peer.Dial) http.Handler {
	log, peers := slog.New(slog.DiscardHandler), peer.NewClient(dial)
	t.Cleanup(peers.Close)
	rt := New(Options{Uploads: uploads{holder: "holder"}, Peers: peers, Log: log})
	local := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	return audit.Handler(rt.ToHolder(local), nil, nil, IsForwarded)
}

func forwarderTo(t *testing.T, holder http.HandlerFunc) http.Handler {
	server := httptest.NewServer(holder)
	t.Cleanup(server.Close)
	return forwarder(t, func(context.Context, gallery.NodeID) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	})
}

const batchPath = "/v1/uploads/u/batches?worker=2"

func TestUploadIsStreamedToItsHolder(t *testing.T) {
	body, client := io.Pipe()
	go client.Write(make([]byte, 1<<20))
	h := forwarderTo(t, func(w http.ResponseWriter, r *http.Request) {
		_, err := r.Body.Read(make([]byte, 1)) // the client has not finished yet
		client.Close()
		io.Copy(io.Discard, r.Body)
		got := []string{r.URL.String(), r.Header.Get("Authorization"), r.Header.Get("Loggia-Client-Address"), r.Header.Get(baseHeader)}
		if want := "/forward" + batchPath + " Bearer t 192.0.2.1 https://example.com"; strings.Join(got, " ") != want || err != nil {
			t.Errorf("the holder got %q, %v; want %q", got, err, want)
		}
		http.Error(w, "over quota", http.StatusConflict)
	})
	r, w := httptest.NewRequest("POST", batchPath, body), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer t")
	r.Header.Set(baseHeader, "https://claimed.example")
	if h.ServeHTTP(w, r); w.Code != http.StatusConflict || w.Body.String() != "over quota\n" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestForwardedBatchIsBounded(t *testing.T) {
	h, w := forwarderTo(t, func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) }), httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest("POST", batchPath, bytes.NewReader(make([]byte, publish.MaxBatch+1))))
	if w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("%d %s", w.Code, w.Body)
	}
}

func TestHolderThatDoesNotRespond(t *testing.T) {
	for name, dial := range map[string]peer.Dial{
		"dead": func(context.Context, gallery.NodeID) (net.Conn, error) { return nil, errors.New("refused") },
		"paused": func(context.Context, gallery.NodeID) (net.Conn, error) {
			conn, _ := net.Pipe()
			return conn, nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := forwarder(t, dial)
			for method, want := range map[string]int{"POST": 503, "GET": http.StatusTeapot, "DELETE": http.StatusTeapot} {
				w := httptest.NewRecorder()
				if h.ServeHTTP(w, httptest.NewRequest(method, batchPath, nil)); w.Code != want {
					t.Errorf("%s, %s: %d %s, want %d", name, method, w.Code, w.Body, want)
				}
			}
		})
	}
}

func TestUploadIsForwardedOnce(t *testing.T) {
	h := forwarderTo(t, func(http.ResponseWriter, *http.Request) { t.Error("forwarded again") })
	ctx := context.WithValue(t.Context(), forwardedKey{}, true)
	h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", batchPath, nil))
}
