package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/httpclient"
)

// ErrRejected matches a permanent error response that is not in the API's format, and so comes from a proxy or from a
// server that is not a node. Repeating the request does not help. For status 413, gallery.TooLarge is true as well.
var ErrRejected = errors.New("rejected by a proxy")

// rejection is an ErrRejected with advice.
type rejection struct {
	message string
	status  int
}

func (r rejection) Error() string { return r.message }

func (r rejection) Unwrap() []error {
	if r.status == http.StatusRequestEntityTooLarge {
		return []error{ErrRejected, &gallery.Error{Kind: gallery.ErrLimit, Field: "body", Message: r.message}}
	}
	return []error{ErrRejected}
}

// busyProxy marks a 429 or 503 from a proxy, which may accept fewer requests at once.
type busyProxy struct{ error }

func (b busyProxy) Unwrap() error { return b.error }

// refused reports whether a node or a proxy has rejected a request because it is overloaded.
func refused(err error) bool {
	return errors.As(err, new(busyProxy)) || errors.As(err, new(overloadError))
}

// proxyError classifies an error response that is not in the API's format. The body is not quoted: anyone may have
// written it.
func proxyError(k call, status int) error {
	op := k.method + " " + k.path
	response := fmt.Sprintf("unexpected response %d %s", status, http.StatusText(status))
	advice := "check that the address leads to a Loggia node, and that any proxy passes on all paths and methods"
	switch status {
	case http.StatusRequestTimeout, http.StatusMisdirectedRequest, http.StatusTooEarly:
		return &gallery.Error{Kind: gallery.ErrUnavailable, Op: op, Message: response + " from a proxy"}
	case http.StatusTooManyRequests:
		return busyProxy{&gallery.Error{Kind: gallery.ErrUnavailable, Op: op, Message: response + " from a proxy"}}
	case http.StatusServiceUnavailable:
		message := response + " from a proxy; check that it can reach a node"
		return busyProxy{&gallery.Error{Kind: gallery.ErrUnavailable, Op: op, Message: message}}
	case http.StatusRequestEntityTooLarge:
		advice = fmt.Sprintf("a proxy refused a request body of %d bytes; remove its limit (nginx: client_max_body_size 0)", len(k.body))
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		advice = "a redirect must keep HTTPS, the method, the path and the query; " + advice
	case http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		advice = "raise the proxy's limit on request headers (nginx: large_client_header_buffers)"
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusProxyAuthRequired:
		advice = "a proxy or firewall denied the request; it must admit this client and pass on the Authorization header"
	case http.StatusNotImplemented, http.StatusHTTPVersionNotSupported, http.StatusNetworkAuthenticationRequired:
	default:
		if status >= http.StatusInternalServerError {
			kind := gallery.ErrUnavailable
			if k.header[v1.RequestIDHeader] != "" { // the proxy may have passed the write on
				kind = gallery.ErrUnknownOutcome
			}
			return &gallery.Error{Kind: kind, Op: op, Message: response + " from a proxy; check its timeouts and that it can reach a node"}
		}
	}
	return rejection{message: op + ": " + response + ": " + advice, status: status}
}

// proxyLoginPause is how long a refused password is not sent again, since each failure may count toward a lockout.
const proxyLoginPause = 30 * time.Second

// limitProxyLogins makes a transport remember that the proxy has refused its credentials. For the next proxyLoginPause,
// every request that needs a proxy fails with the same error without contacting the proxy.
func limitProxyLogins(t *http.Transport) {
	type refusal struct {
		err error
		at  time.Time
	}
	var last atomic.Pointer[refusal]
	t.OnProxyConnectResponse = func(ctx context.Context, proxy *url.URL, req *http.Request, resp *http.Response) error {
		err := httpclient.CheckTunnel(ctx, proxy, req, resp)
		if resp.StatusCode == http.StatusProxyAuthRequired {
			last.Store(&refusal{err, time.Now()})
		}
		return err
	}
	proxyFor := t.Proxy
	t.Proxy = func(r *http.Request) (*url.URL, error) {
		proxy, err := proxyFor(r)
		if refused := last.Load(); proxy != nil && refused != nil && time.Since(refused.at) < proxyLoginPause {
			return nil, refused.err
		}
		return proxy, err
	}
}
