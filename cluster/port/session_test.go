package port

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"loggia/internal/httpclient"
)

// fullIntake refuses deferrable handshakes, and counts all.
type fullIntake struct{ calls atomic.Int64 }

func (in *fullIntake) AdmitHandshake(_ context.Context, deferrable bool) error {
	if in.calls.Add(1); deferrable {
		return errors.New("busy")
	}
	return nil
}

func TestAdmissionAndResumption(t *testing.T) {
	ca, intake := newCA(t, "c1"), &fullIntake{}
	var current atomic.Pointer[node]
	current.Store(new(newNode(t, ca, "c1", "a")))
	p, err := Listen(t.Context(), "127.0.0.1:0", Options{Credentials: func() Credentials { return current.Load().cred },
		Now: time.Now, Log: slog.New(slog.DiscardHandler), Intake: intake})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	echo(t, p.Peers())
	peer, err := p.Dial(t.Context(), ProtoPeer, p.Addr().String(), "a")
	if err != nil || intake.calls.Load() != 0 {
		t.Fatalf("a peer: %v, %d admissions", err, intake.calls.Load())
	}
	peer.Close()

	go http.Serve(p.Clients(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, map[bool]string{false: "full", true: "resumed"}[r.TLS.DidResume])
	}))
	roots := x509.NewCertPool()
	roots.AddCert(current.Load().cred.CA)
	transport := httpclient.Bulk(httpclient.Options{Dial: new(net.Dialer).DialContext, HandshakeTimeout: time.Minute,
		TLS: &tls.Config{RootCAs: roots, ClientSessionCache: tls.NewLRUClientSessionCache(1)}})
	transport.DisableKeepAlives = true
	expect := func(ctx context.Context, want string) {
		t.Helper()
		got := []byte("failed")
		request, _ := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+p.Addr().String(), nil)
		response, err := transport.RoundTrip(request)
		if err == nil {
			got, _ = io.ReadAll(response.Body)
			response.Body.Close()
		} else if errors.Is(err, httpclient.ErrDeferred) {
			got = []byte("deferred")
		}
		if string(got) != want {
			t.Fatalf("handshake: %s (%v), want %s", got, err, want)
		}
	}
	expect(httpclient.Deferrable(t.Context()), "deferred")
	expect(t.Context(), "full")
	expect(t.Context(), "resumed")
	current.Store(new(newNode(t, ca, "c1", "a")))
	expect(t.Context(), "full")
	current.Store(new(newNode(t, newCA(t, "c1"), "c1", "a")))
	expect(t.Context(), "failed")
}
