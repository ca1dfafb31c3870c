// Package httpclient builds every http.Transport of the program, and has helpers for the clients that use them.
package httpclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Options is what differs between transports. A zero field means what it does in http.Transport: no proxy, no timeout.
// HTTP/2 is possible only if TLS and Dial are both nil.
type Options struct {
	Proxy func(*http.Request) (*url.URL, error)
	Dial  func(ctx context.Context, network, addr string) (net.Conn, error)
	TLS   *tls.Config

	HandshakeTimeout, HeaderTimeout, IdleTimeout time.Duration
	MaxIdle, MaxIdlePerHost                      int
	MaxHeaderBytes                               int64
	NoCompression                                bool
}

// Pooled returns a transport that reuses connections.
func Pooled(o Options) *http.Transport {
	return &http.Transport{
		Proxy:                  o.Proxy,
		DialContext:            o.Dial,
		TLSClientConfig:        o.TLS,
		OnProxyConnectResponse: CheckTunnel,
		TLSHandshakeTimeout:    o.HandshakeTimeout,
		ResponseHeaderTimeout:  o.HeaderTimeout,
		IdleConnTimeout:        o.IdleTimeout,
		MaxIdleConns:           o.MaxIdle,
		MaxIdleConnsPerHost:    o.MaxIdlePerHost,
		MaxResponseHeaderBytes: o.MaxHeaderBytes,
		DisableCompression:     o.NoCompression,
	}
}

// Unpooled returns a transport that opens a connection for each request, so it needs no closing.
func Unpooled(o Options) *http.Transport {
	t := Pooled(o)
	t.DisableKeepAlives = true
	return t
}

// Bulk returns a pooled transport for large bodies. It requires o.Dial and therefore uses HTTP/1.1, so that concurrent
// transfers do not share the window of one connection. If o.TLS is nil, o.Dial must return connections that are already
// secured.
func Bulk(o Options) *http.Transport {
	t := Pooled(o)
	t.IdleConnTimeout = cmp.Or(o.IdleTimeout, 90*time.Second)
	t.DisableCompression = true // transparent decompression would change the lengths of bodies
	t.ReadBufferSize = 32 << 10 // a TLS record is 16 KiB, and larger reads bypass the buffer
	if o.TLS != nil {
		t.DialTLSContext = dialTLS(o.Dial, o.TLS, o.HandshakeTimeout) // not used behind a proxy
	}
	return t
}

// NoRedirects is an http.Client.CheckRedirect that returns a redirect to the caller.
func NoRedirects(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// RetryAfter parses a Retry-After header, which is a number of seconds or an HTTP date. The result is between 0 and
// limit.
func RetryAfter(value string, limit time.Duration) (wait time.Duration, ok bool) {
	if seconds, err := strconv.ParseInt(value, 10, 64); err == nil {
		return time.Duration(min(max(seconds, 0), int64(limit/time.Second))) * time.Second, true
	}
	if date, err := http.ParseTime(value); err == nil {
		return min(max(time.Until(date), 0), limit), true
	}
	return 0, false
}
