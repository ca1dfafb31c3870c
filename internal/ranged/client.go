// Package ranged reads ranges of objects through presigned URLs. It connects only to the given origin and follows no
// redirects.
package ranged

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"loggia/internal/httpclient"
	"loggia/internal/inflight"
)

// Options configures a Client for one origin.
type Options struct {
	Origin   string // https://host[:port]; http:// only with Insecure
	CA       []byte // PEM certificates to trust; empty means the system roots
	Insecure bool   // allows http://; the data is then exposed, and the caller must verify it
	Agent    string // User-Agent

	Stall   time.Duration // timeout for a response or its next byte; 0 means 20 s
	Connect time.Duration // 0 means 5 s; short, because the caller can fall back to reading through a node
}

// Errors of a Client. They never contain a presigned URL.
var (
	// ErrOrigin means that presigned URLs with this origin are not allowed.
	ErrOrigin = errors.New("presigned URL origin is not allowed")
	// ErrRefused means that the store did not respond with a range.
	ErrRefused = errors.New("the store rejected the presigned URL")
	// ErrAnswer means that the response has a different range or length than requested.
	ErrAnswer = errors.New("the store returned the wrong range")
)

const (
	stall   = 20 * time.Second
	connect = 5 * time.Second
	maxCA   = 256 << 10
)

// Client reads presigned URLs of one origin. It is safe for concurrent use.
type Client struct {
	origin *url.URL
	agent  string
	stall  time.Duration
	http   *http.Client
}

// New makes a Client; it connects at the first Get.
func New(o Options) (*Client, error) {
	u, err := url.Parse(o.Origin)
	if err != nil || u.Host == "" || u.Path != "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" || len(o.Origin) > 512 {
		return nil, fmt.Errorf("%w: must be scheme, host and port", ErrOrigin)
	}
	if u.Scheme != "https" && (u.Scheme != "http" || !o.Insecure) {
		return nil, fmt.Errorf("%w: %s is not https", ErrOrigin, u.Scheme)
	}
	conf := &tls.Config{MinVersion: tls.VersionTLS12, ClientSessionCache: tls.NewLRUClientSessionCache(16)}
	if len(o.CA) > 0 {
		conf.RootCAs = x509.NewCertPool()
		if len(o.CA) > maxCA || !conf.RootCAs.AppendCertsFromPEM(o.CA) {
			return nil, fmt.Errorf("%w: invalid CA certificate", ErrOrigin)
		}
	}
	c := &Client{origin: u, agent: o.Agent, stall: cmp.Or(o.Stall, stall)}
	c.http = &http.Client{Transport: transport(conf, cmp.Or(o.Connect, connect)),
		CheckRedirect: httpclient.NoRedirects}
	return c, nil
}

// Close ends idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

func transport(conf *tls.Config, connect time.Duration) *http.Transport {
	d := &net.Dialer{Timeout: connect, KeepAlive: 15 * time.Second, Control: allowed}
	dial := httpclient.Dial(d)
	t := httpclient.Bulk(httpclient.Options{
		Proxy:            httpclient.EnvironmentProxy,
		Dial:             dial,
		TLS:              conf,
		HandshakeTimeout: connect,
		MaxHeaderBytes:   64 << 10,
		MaxIdlePerHost:   inflight.Max,
	})
	t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		// On Windows, the dialer replaces 0.0.0.0 with a loopback address before it calls Control.
		if _, err := netip.ParseAddrPort(address); err == nil {
			if err := allowed(network, address, nil); err != nil {
				return nil, err
			}
		}
		return dial(ctx, network, address)
	}
	return t
}

// metadataServices are the metadata addresses that are not link-local: that of AWS for IPv6, and that of Alibaba Cloud.
var metadataServices = []netip.Addr{netip.MustParseAddr("fd00:ec2::254"), netip.MustParseAddr("100.100.100.200")}

// allowed checks the address being dialed. A presigned URL must never reach the cloud metadata or credential services
// of this machine.
func allowed(_, address string, _ syscall.RawConn) error {
	a, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("%w: address %s", ErrOrigin, address)
	}
	ip := a.Addr().Unmap()
	if ip.IsLinkLocalUnicast() || ip.IsMulticast() || ip.IsUnspecified() || slices.Contains(metadataServices, ip.WithZone("")) {
		return fmt.Errorf("%w: %s is not a valid store address", ErrOrigin, ip)
	}
	return nil
}

// request builds the GET of n bytes from off.
func (c *Client) request(ctx context.Context, path string, off, n int64) (*http.Request, error) {
	if !strings.HasPrefix(path, "/") || strings.HasPrefix(path, "//") || len(path) > MaxPath {
		return nil, fmt.Errorf("%w: the URL path is empty or longer than %d bytes", ErrOrigin, MaxPath)
	}
	rest, err := url.ParseRequestURI(path)
	if err != nil || rest.Host != "" || rest.Scheme != "" {
		return nil, fmt.Errorf("%w: invalid URL path", ErrOrigin) // err is omitted because it contains the URL
	}
	rest.Scheme = c.origin.Scheme
	rest.Host = c.origin.Host
	req := (&http.Request{Method: http.MethodGet, URL: rest, Host: c.origin.Host, Header: http.Header{}}).WithContext(ctx)
	req.Header.Set("User-Agent", c.agent)
	req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", off, off+n-1))
	return req, nil
}

// MaxPath limits a presigned URL's path and query, in bytes. It fits an escaped 1,024-byte key, a signature and a
// session token.
const MaxPath = 8 << 10

// Clients keeps one Client per origin, so that connections are reused. It is safe for concurrent use.
type Clients struct {
	Options     // shared by all clients, except for the origin and CA
	Max     int // maximum number of origins

	mu sync.Mutex
	of map[string]*Client
}

// Of returns the Client for an origin, creating it on first use. It returns ErrOrigin if the origin is not allowed or
// would exceed Max.
func (c *Clients) Of(origin, ca string, insecure bool) (*Client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := fmt.Sprintln(origin, insecure, ca)
	if got := c.of[key]; got != nil {
		return got, nil
	}
	if len(c.of) >= c.Max {
		return nil, fmt.Errorf("%w: more than %d", ErrOrigin, c.Max)
	}
	o := c.Options
	o.Origin = origin
	o.CA = []byte(ca)
	o.Insecure = insecure
	made, err := New(o)
	if err != nil {
		return nil, err
	}
	if c.of == nil {
		c.of = map[string]*Client{}
	}
	c.of[key] = made
	return made, nil
}

// Close ends idle connections.
func (c *Clients) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.of {
		one.Close()
	}
}
