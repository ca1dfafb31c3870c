package discovery

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"loggia/gallery"
)

// Node a knows only a DNS name, which resolves to a dead address, a itself, b and c. Only c knows where d is,
// and its address for b is stale.
func TestSearchFollowsSeedsAndSuggestions(t *testing.T) {
	nodes, listeners := map[gallery.NodeID]*Directory{}, map[string]string{}
	for _, id := range []gallery.NodeID{"a", "b", "c", "d"} {
		d := New(Options{Self: id, Address: string(id) + ":1", Seeds: []string{"all:1"}, Timeout: time.Minute,
			Resolver: addresses{"dead", "a", "b", "c"},
			Cluster: lost{gallery.Node{ID: "d", Address: "old:1"}, func(_ context.Context, address string) (net.Conn, error) {
				if listeners[address] == "" {
					return nil, errors.New("connection refused")
				}
				return net.Dial("tcp", listeners[address])
			}},
			Log: slog.New(slog.DiscardHandler)})
		server := httptest.NewServer(d.Handler(func(*http.Request) (gallery.NodeID, error) { return "a", nil }, nil))
		defer server.Close()
		nodes[id], listeners[d.o.Address] = d, server.Listener.Addr().String()
	}
	nodes["c"].Record("d", "d:1")
	nodes["c"].Record("b", "stale:1")

	nodes["a"].search(t.Context())
	want := map[gallery.NodeID]string{"b": "b:1", "c": "c:1", "d": "d:1"}
	if got := nodes["a"].all(); !maps.Equal(got, want) {
		t.Errorf("a knows %v, want %v", got, want)
	}
	for id := range want {
		if got, _ := nodes[id].Address("a"); got != "a:1" {
			t.Errorf("%s has %q for a", id, got)
		}
	}
}

func TestRejectedCertificateIsLoggedOnce(t *testing.T) {
	member := httptest.NewUnstartedServer(nil)
	member.TLS = &tls.Config{VerifyConnection: func(tls.ConnectionState) error { return errors.New("removed") }}
	member.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	member.StartTLS()
	defer member.Close()
	dialer := tls.Dialer{Config: member.Client().Transport.(*http.Transport).TLSClientConfig}
	var log strings.Builder
	d := New(Options{Self: "a", Address: "a:1", Timeout: time.Minute,
		Cluster: lost{gallery.Node{ID: "b", Address: member.Listener.Addr().String()}, func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		}},
		Log: slog.New(slog.NewTextHandler(&log, nil))})
	d.search(t.Context())
	d.search(t.Context())
	if strings.Count(log.String(), "rejects this node's certificate") != 1 {
		t.Errorf("log: %s", &log)
	}
}

// lost is a cluster with one member, which is never healthy.
type lost struct {
	member gallery.Node
	dial   func(context.Context, string) (net.Conn, error)
}

func (c lost) Members() []*gallery.Node    { return []*gallery.Node{&c.member} }
func (c lost) Healthy(gallery.NodeID) bool { return false }
func (c lost) Dial(ctx context.Context, address string) (net.Conn, error) {
	return c.dial(ctx, address)
}

type addresses []string

func (a addresses) LookupHost(context.Context, string) ([]string, error) { return a, nil }
