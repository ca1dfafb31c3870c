// Package client is the Go client of Loggia's HTTP API.
package client

import (
	"cmp"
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
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"loggia/api/v1"
	"loggia/internal/httpclient"
	"loggia/internal/inflight"
	"loggia/internal/remedy"
	"loggia/internal/textinput"
)

// Options configures a Client.
type Options struct {
	Addresses []string // HTTPS URLs of nodes; the first that responds is used
	Token     string   // bearer token
	CACert    string   // file with the cluster's CA in PEM; empty: the system's
	Agent     string   // User-Agent
	// TokenSource, if set, replaces Token. It is called for every request, possibly concurrently.
	TokenSource func() string
	// Subscription is the name or id of the subscription in which names are looked up. Default: the caller's own.
	Subscription string
	// ResourceGroup restricts galleries to one resource group, and is where new ones are created. Optional.
	ResourceGroup string
	// Dial connects to nodes. If it is nil, the system's network and proxy settings are used.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// Zone is the zone that the client runs in. Reads prefer replicas there. Optional.
	Zone string
	// RetryTimeout is how long calls are repeated while no address responds or the nodes are unavailable, as during a
	// restart. With 0, each address is tried once. Calls wait at least 15 seconds for an election in any case.
	RetryTimeout time.Duration
	// Notifier is told when a call has been repeated for a few seconds, if RetryTimeout is set. Optional.
	Notifier Notifier
	// Fallbacks are further URLs, tried after Addresses. They are not part of Target, so they may change. Optional.
	Fallbacks []string
	// CAPEM is the cluster's CA in PEM. If it is set, CACert is not read.
	CAPEM string
	// Nodes are further addresses, tried after Fallbacks. Region is the region of Addresses. Nodes of other regions
	// resolve latest and channels as of Region, and are used for downloads only if the nodes of Region cannot serve
	// them. Optional.
	Nodes  []v1.NodeAddress
	Region string
	// IdleTimeout is how long an unused connection stays open. Default: 90 seconds.
	IdleTimeout time.Duration
	// StallTimeout is how long a request may go without sending or receiving data. The call then continues on a new
	// connection or at the next address. A long poll, or work that a node confirms, gets more time. Default: 1 minute.
	StallTimeout time.Duration
}

// Client calls a cluster through any of its nodes. It is safe for concurrent use.
type Client struct {
	bases   []*url.URL
	given   int // how many of bases are not fallbacks
	token   func() string
	agent   string
	http    *http.Client
	current atomic.Int64 // index in addresses of the node that responded last
	seen    positions
	retrier retrier

	stallTimeout time.Duration
	unmarked     sync.Map // has the URL.Host of each address whose responses lack v1.PositionHeader

	deferredSince atomic.Pointer[time.Time] // when nodes began to defer handshakes; nil after a response

	addresses atomic.Pointer[addressList] // bases, and those of Options.Nodes or Learn
	region    string
	ownCAs    []byte // the configured CAs in PEM; nil if the system's are used
	transport trustingTransport

	subscription, resourceGroup string
	zone                        string
}

// New returns a Client. It does not connect until the first call.
func New(o Options) (*Client, error) {
	if len(o.Addresses) == 0 {
		return nil, remedy.Errorf("address: none given; set LOGGIA_ADDRESS or %s", remedy.Address)
	}
	if len(o.Zone) > 64 || strings.ContainsFunc(o.Zone, unicode.IsControl) {
		return nil, fmt.Errorf("zone %q: must be at most 64 bytes, without control characters", o.Zone)
	}
	if o.TokenSource == nil {
		o.TokenSource = func() string { return o.Token }
	}

	c := &Client{zone: o.Zone, token: o.TokenSource, agent: o.Agent, subscription: o.Subscription, resourceGroup: o.ResourceGroup}
	c.retrier.timeout = o.RetryTimeout
	c.retrier.notifier = o.Notifier
	c.stallTimeout = cmp.Or(max(o.StallTimeout, 0), stallTimeout)
	c.given = len(o.Addresses)
	c.region = o.Region

	for _, a := range slices.Concat(o.Addresses, o.Fallbacks) {
		u, err := parseAddress(a)
		if err != nil {
			return nil, err
		}
		c.bases = append(c.bases, u)
	}
	list, err := c.extend(o.Nodes, o.Region)
	if err != nil {
		return nil, err
	}
	c.addresses.Store(list)

	var roots *x509.CertPool
	if o.CAPEM != "" {
		c.ownCAs, roots = []byte(o.CAPEM), x509.NewCertPool()
		if !roots.AppendCertsFromPEM(c.ownCAs) {
			return nil, errors.New("CA certificate: the text contains no certificate in PEM")
		}
	} else if o.CACert != "" {
		if c.ownCAs, err = textinput.ReadFile(o.CACert); err != nil {
			return nil, fmt.Errorf("CA certificate: %w", err)
		}
		roots = x509.NewCertPool()
		if !roots.AppendCertsFromPEM(c.ownCAs) {
			return nil, fmt.Errorf("CA certificate %s: contains no certificate", o.CACert)
		}
	}

	c.transport.dial = o.Dial
	c.transport.idleTimeout = o.IdleTimeout
	c.transport.trust(roots, learnedCAs{})
	c.http = &http.Client{Transport: &c.transport, CheckRedirect: sameResource}
	return c, nil
}

func transport(conf *tls.Config) *http.Transport {
	d := &net.Dialer{Timeout: 10 * time.Second, KeepAlive: 15 * time.Second}
	t := httpclient.Bulk(httpclient.Options{
		Proxy:            httpclient.EnvironmentProxy,
		Dial:             httpclient.Dial(d),
		TLS:              conf,
		HandshakeTimeout: 10 * time.Second,
		MaxIdlePerHost:   inflight.Max,
	})
	t.ExpectContinueTimeout = time.Second
	limitProxyLogins(t)
	return t
}

// Close ends idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Nodes returns how many addresses the client may use.
func (c *Client) Nodes() int { return len(c.addresses.Load().urls) }

// Next switches to the next address, for example after a node has failed.
func (c *Client) Next() { c.current.Add(1) }

// prefer switches to another address, unless a concurrent request has already done so. Several failures at one node
// thus cause only one switch.
func (c *Client) prefer(old, now int64) { c.current.CompareAndSwap(old, now) }

func (c *Client) base(n int64) *url.URL {
	urls := c.addresses.Load().urls
	return urls[uint64(n)%uint64(len(urls))]
}

// request builds a request for one address.
func (c *Client) request(ctx context.Context, base *url.URL, method, path string, query url.Values) (*http.Request, error) {
	u := *base
	u.RawPath = path
	u.Path, _ = url.PathUnescape(path) // the client has escaped it
	u.RawQuery = c.scoped(path, query).Encode()
	req, err := http.NewRequestWithContext(ctx, method, u.String(), nil)
	if err != nil {
		return nil, err
	}
	if token := c.token(); token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if c.region != "" && c.addresses.Load().remote[base.Host] {
		req.Header.Set(v1.HomeRegionHeader, c.region)
	}
	if c.agent != "" {
		req.Header.Set("User-Agent", c.agent)
	}
	return req, nil
}

// scoped adds the client's subscription and resource group to the query of a /v1 request.
func (c *Client) scoped(path string, query url.Values) url.Values {
	if !strings.HasPrefix(path, "/v1/") {
		return query
	}
	out := url.Values{}
	if c.subscription != "" {
		out.Set(v1.SubscriptionParam, c.subscription)
	}
	if c.resourceGroup != "" {
		out.Set(v1.ResourceGroupParam, c.resourceGroup)
	}
	maps.Copy(out, query)
	return out
}
