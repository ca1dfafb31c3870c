package httpclient

import (
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{"7": 7 * time.Second, "99999999": time.Hour, "-1": 0,
		"9223372036854775807": time.Hour, "Fri, 01 Jan 2100 00:00:00 GMT": time.Hour, "Sat, 01 Jan 2000 00:00:00 GMT": 0} {
		if got, ok := RetryAfter(value, time.Hour); got != want || !ok {
			t.Errorf("RetryAfter(%q) = %v, %v, want %v", value, got, ok, want)
		}
	}
	for _, value := range []string{"", "soon", "1.5"} {
		if got, ok := RetryAfter(value, time.Hour); got != 0 || ok {
			t.Errorf("RetryAfter(%q) = %v, %v, want no result", value, got, ok)
		}
	}
}

func TestKindsOfTransport(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Client", r.RemoteAddr)
		w.Header().Set("Accepted", r.Header.Get("Accept-Encoding"))
	}))
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	defer server.Close()
	roots := server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	o := Options{Dial: new(net.Dialer).DialContext, TLS: &tls.Config{RootCAs: roots}, HandshakeTimeout: time.Minute}
	for name, c := range map[string]struct {
		transport *http.Transport
		reuses    bool
		encoding  string
	}{"pooled": {Pooled(o), true, "gzip"}, "unpooled": {Unpooled(o), false, "gzip"}, "bulk": {Bulk(o), true, ""}} {
		clients := map[string]bool{}
		for range 2 {
			resp, err := (&http.Client{Transport: c.transport}).Get(server.URL)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			resp.Body.Close()
			if got := resp.Header.Get("Accepted"); resp.ProtoMajor != 1 || got != c.encoding {
				t.Errorf("%s: %s with Accept-Encoding %q, want HTTP/1.1 with %q", name, resp.Proto, got, c.encoding)
			}
			clients[resp.Header.Get("Client")] = true
		}
		if reused := len(clients) == 1; reused != c.reuses {
			t.Errorf("%s: reused the connection: %v", name, reused)
		}
		c.transport.CloseIdleConnections()
	}
}
