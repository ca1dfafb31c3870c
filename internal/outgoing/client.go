package outgoing

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"loggia/internal/backoff"
	"loggia/internal/diskspace"
)

// Limits of a request.
const (
	maxRedirects  = 5
	dialTimeout   = 10 * time.Second
	lookupTimeout = time.Second // for the address check before a proxied request
	headerTimeout = 30 * time.Second
	idleTimeout   = 60 * time.Second // between two bytes of a body
	maxHeader     = 64 << 10
)

type Options struct {
	Policy   Policy
	CA       *x509.CertPool   // nil: the system's
	Resolver *net.Resolver    // nil: the system's
	Proxy    Proxy            // nil: no proxy; environment variables are ignored
	Space    *diskspace.Meter // for downloads to disk; may be nil
	// RetryFor is how long each request for a file is repeated after transient errors. With 0, only a range is, 3 times.
	RetryFor time.Duration
	// Dial replaces the machine's network, for simulations. Names are resolved only if Resolver is set.
	Dial func(ctx context.Context, address string) (net.Conn, error)
}

// Client fetches the URLs that its policy allows. It is safe for concurrent use.
type Client struct {
	rules    *rules
	http     *http.Client
	unstable unstableURLs
	retryFor time.Duration
	space    *diskspace.Meter
}

func New(o Options) (*Client, error) {
	r, err := o.Policy.rules()
	if err != nil {
		return nil, err
	}
	c := &Client{rules: r, retryFor: o.RetryFor, space: o.Space}
	c.http = &http.Client{CheckRedirect: c.redirect,
		Transport: byOrigin{rules: r, listed: newTransport(r, o), unlisted: newTransport(&rules{publicOnly: true}, o)}}
	return c, nil
}

func (c *Client) Close() { c.http.CloseIdleConnections() }

// Check checks URLs against the policy, without resolving them. Its error names every missing setting.
func (c *Client) Check(texts ...string) error {
	var urls []*url.URL
	for _, text := range texts {
		u, err := parse(text, maxURL)
		if err != nil {
			return err
		}
		urls = append(urls, u)
	}
	return c.rules.allows(urls...)
}

// checkTarget is Check for a URL that a redirect may have led to.
func (c *Client) checkTarget(text string) error {
	u, err := parse(text, maxRedirectURL)
	if err != nil {
		return err
	}
	return c.rules.allowsRedirect(u)
}

func (c *Client) redirect(req *http.Request, via []*http.Request) error {
	if len(via) > maxRedirects {
		return fmt.Errorf("%w: more than %d redirects", ErrForbidden, maxRedirects)
	}
	if via[len(via)-1].URL.Scheme == "https" && req.URL.Scheme != "https" {
		return fmt.Errorf("%w: a redirect from https to %s", ErrForbidden, req.URL.Scheme)
	}
	req.Header.Del("Referer")
	return c.checkTarget(req.URL.String())
}

// get requests a range, or the whole file if from is negative.
func (c *Client) get(ctx context.Context, text string, from, to int64, header http.Header) (*http.Response, error) {
	return c.request(ctx, http.MethodGet, text, from, to, header)
}

// request expects that the URL which the user gave has passed Check.
func (c *Client) request(ctx context.Context, method, text string, from, to int64, header http.Header) (*http.Response, error) {
	if err := c.checkTarget(text); err != nil {
		return nil, err
	}

	req, err := http.NewRequestWithContext(ctx, method, text, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: cannot build a request", ErrInvalid)
	}
	if from >= 0 {
		req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", from, to))
	}
	maps.Copy(req.Header, header)
	req.Header.Set("User-Agent", "loggia-import")
	req.Header.Set("Accept-Encoding", "identity")

	resp, err := c.http.Do(req)
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		err = fmt.Errorf("%w; add its CA to imports.ca_file", refusal(err))
	}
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

// retry repeats try while it fails with a transient error, for Options.RetryFor.
func (c *Client) retry(ctx context.Context, try func() error) error {
	waits := backoff.New(backoff.Policy{Base: time.Second, Max: 30 * time.Second}, nil)
	for began := time.Now(); ; {
		err := try()
		if err == nil || c.retryFor == 0 || !transient(err) || errors.As(err, new(*tls.CertificateVerificationError)) {
			return err
		}
		if time.Since(began) >= c.retryFor {
			return Final{fmt.Errorf("still failing after %v: %w", c.retryFor, err)}
		}
		if err := waits.Wait(ctx); err != nil {
			return err
		}
	}
}

var (
	errStatus    = errors.New("unexpected response")
	errThrottled = fmt.Errorf("%w", errStatus)
)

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
	case code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable:
		return fmt.Errorf("%w %d", errThrottled, code)
	case code == http.StatusRequestTimeout || code == http.StatusTooEarly:
		return fmt.Errorf("%w %d", errStatus, code) // possibly transient
	case code/100 == 4:
		return fmt.Errorf("%w: HTTP status %d", ErrRefused, code)
	default:
		return fmt.Errorf("%w %d", errStatus, code)
	}
}

const maxUnstableURLs = 256

// unstableURLs lists the URLs whose ETag or data changed between range requests. Mirrors with different ETags look
// the same as a file that was replaced, so their ranges must not be combined. The next attempt downloads such
// a file in a single response, which is right in both cases.
type unstableURLs struct {
	mu   sync.Mutex
	urls []string // oldest first
}

func (u *unstableURLs) contains(url string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Contains(u.urls, url)
}

func (u *unstableURLs) add(url string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !slices.Contains(u.urls, url) {
		u.urls = append(u.urls[max(0, len(u.urls)+1-maxUnstableURLs):], url)
	}
}

func (u *unstableURLs) remove(url string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.urls = slices.DeleteFunc(u.urls, func(other string) bool { return other == url })
}
