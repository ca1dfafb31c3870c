package outgoing

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"loggia/internal/httpclient"
)

type transport interface {
	http.RoundTripper
	CloseIdleConnections()
}

// newTransport returns a transport that connects only to the addresses that r permits.
func newTransport(r *rules, o Options) transport {
	// Check the address that is actually dialed, because the name may have resolved to another one earlier.
	dialer := &net.Dialer{
		Timeout:        dialTimeout,
		Resolver:       o.Resolver,
		ControlContext: func(_ context.Context, _, address string, _ syscall.RawConn) error { return r.dials(address) },
	}
	direct := httpclient.Pooled(httpclient.Options{
		Dial:             httpclient.Dial(dialer),
		TLS:              &tls.Config{RootCAs: o.CA, MinVersion: tls.VersionTLS12},
		HandshakeTimeout: dialTimeout,
		HeaderTimeout:    headerTimeout,
		MaxHeaderBytes:   maxHeader,
		IdleTimeout:      time.Minute,
		MaxIdlePerHost:   4,
		NoCompression:    true,
	})

	if o.Dial != nil {
		direct.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
			if host, port, err := net.SplitHostPort(address); err == nil && o.Resolver != nil {
				ips, err := o.Resolver.LookupNetIP(ctx, "ip", host)
				if err != nil {
					return nil, err
				}
				address = net.JoinHostPort(ips[0].Unmap().String(), port)
			}
			if err := r.dials(address); err != nil {
				return nil, err
			}
			return o.Dial(ctx, address)
		}
	}

	if o.Proxy != nil {
		return newProxyTransport(direct, r, o)
	}
	return direct
}

// byOrigin uses a separate transport for origins that are reached only through a redirect. Policy.Networks does not
// apply to that transport.
type byOrigin struct {
	rules            *rules
	listed, unlisted transport
}

func (t byOrigin) RoundTrip(req *http.Request) (*http.Response, error) {
	if t.rules.lists(req.URL) {
		return t.listed.RoundTrip(req)
	}
	return t.unlisted.RoundTrip(req)
}

// CloseIdleConnections is called by http.Client.
func (t byOrigin) CloseIdleConnections() {
	t.listed.CloseIdleConnections()
	t.unlisted.CloseIdleConnections()
}

// literalAddress returns the address of a host that needs no lookup.
func literalAddress(host string) (netip.Addr, bool) {
	if host == "localhost" {
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	return ip.Unmap().WithZone(""), err == nil
}
