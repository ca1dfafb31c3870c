package outgoing

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"
	"time"
)

// The bounds of a request.
const (
	maxRedirects  = 5
	dialTimeout   = 10 * time.Second
	lookupTimeout = time.Second // for the address check before a proxied request
	headerTimeout = 30 * time.Second
	idleTimeout   = 60 * time.Second // between two bytes of a body
	maxHeader     = 64 << 10
)

// Options is what a Client needs.
type Options struct {
	Policy   Policy
	CA       *x509.CertPool // nil: the system's
	Resolver *net.Resolver  // nil: the system's
	Proxy    Proxy          // nil: none, whatever the environment says
	// Dial replaces the machine's network, for simulations. It resolves no names.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Client fetches what its policy allows. It is safe for use by many goroutines.
type Client struct {
	rules    *rules
	http     *http.Client
	unstable unstableURLs
}

// New returns a client.
func New(o Options) (*Client, error) {
	r, err := o.Policy.rules()
	if err != nil {
		return nil, err
	}
	c := &Client{rules: r}
	dialer := &net.Dialer{Timeout: dialTimeout, Resolver: o.Resolver, ControlContext: func(_ context.Context, _, address string, _ syscall.RawConn) error {
		return r.dials(address) // the address that is really dialled, whatever the name said before
	}}
	direct := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: &tls.Config{RootCAs: o.CA, MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout: dialTimeout, ResponseHeaderTimeout: headerTimeout, MaxResponseHeaderBytes: maxHeader, IdleConnTimeout: time.Minute,
		MaxIdleConnsPerHost: 4, DisableCompression: true}
	if o.Dial != nil {
		direct.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
			if err := r.dials(address); err != nil {
				return nil, err
			}
			return o.Dial(ctx, address)
		}
	}
	c.http = &http.Client{Transport: direct, CheckRedirect: c.redirect}
	if o.Proxy != nil {
		c.http.Transport = newProxyTransport(direct, r, o)
	}
	return c, nil
}

// Close ends idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Check says whether a URL may be fetched, as far as its text tells.
func (c *Client) Check(text string) error { return c.check(text, maxURL) }

func (c *Client) check(text string, limit int) error {
	u, err := parse(text, limit)
	if err != nil {
		return err
	}
	return c.rules.allows(u)
}

func (c *Client) redirect(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("%w: more than %d redirects", ErrForbidden, maxRedirects)
	}
	if via[len(via)-1].URL.Scheme == "https" && req.URL.Scheme != "https" {
		return fmt.Errorf("%w: a redirect from https to %s", ErrForbidden, req.URL.Scheme)
	}
	req.Header.Del("Referer")
	return c.check(req.URL.String(), maxRedirectURL)
}

// get asks for a range, or for everything where from is negative.
func (c *Client) get(ctx context.Context, text string, from, to int64, match string) (*http.Response, error) {
	if err := c.check(text, maxRedirectURL); err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, text, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: cannot build a request", ErrInvalid)
	}
	if from >= 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, to))
	}
	if match != "" {
		req.Header.Set("If-Match", match)
	}
	req.Header.Set("User-Agent", "loggia-import")
	req.Header.Set("Accept-Encoding", "identity")
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("fetch from %s: %w", req.URL.Host, refusal(err))
	}
	err = status(resp)
	if from < 0 && resp.StatusCode == http.StatusPartialContent {
		err = fmt.Errorf("%w: the server sent a part of the file when asked for all of it", ErrContent)
	}
	if coding := contentCoding(resp); err == nil && coding != "" && coding != "gzip" {
		err = fmt.Errorf("%w: Content-Encoding %.40q is not supported, only gzip", ErrContent, coding)
	}
	if err != nil {
		resp.Body.Close()
		return nil, fmt.Errorf("fetch from %s: %w", req.URL.Host, err)
	}
	return resp, nil
}

var errStatus = errors.New("unexpected response")

func status(resp *http.Response) error {
	switch code := resp.StatusCode; {
	case code == http.StatusOK || code == http.StatusPartialContent:
		return nil
	case code == http.StatusNotFound || code == http.StatusGone:
		return ErrMissing
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		return ErrRefused
	case code == http.StatusPreconditionFailed:
		return ErrChanged
	case code == http.StatusRequestedRangeNotSatisfiable:
		return fmt.Errorf("%w: it is empty", ErrContent)
	case code == http.StatusRequestTimeout || code == http.StatusTooEarly || code == http.StatusTooManyRequests:
		return fmt.Errorf("%w %d", errStatus, code) // later it may be another
	case code/100 == 4:
		return fmt.Errorf("%w: HTTP status %d", ErrRefused, code)
	default:
		return fmt.Errorf("%w %d", errStatus, code)
	}
}
