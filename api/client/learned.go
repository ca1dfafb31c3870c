package client

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"loggia/api/v1"
)

// addressList is the addresses of a client, in the order of preference. It is never modified.
type addressList struct {
	urls   []*url.URL
	remote map[string]bool // by URL.Host: the nodes of other regions
}

func parseAddress(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" || u.Host == "" || (u.Path != "" && u.Path != "/") {
		return nil, fmt.Errorf("address: %q: must be an https URL without a path", address)
	}
	u.Path = ""
	return u, nil
}

// extend returns the client's configured addresses, followed by the addresses in nodes that are not among them. It
// marks the nodes outside the region home as remote.
func (c *Client) extend(nodes []v1.NodeAddress, home string) (*addressList, error) {
	list := &addressList{urls: slices.Clone(c.bases), remote: map[string]bool{}}
	for _, node := range nodes {
		u, err := parseAddress(node.URL)
		if err != nil {
			return nil, err
		}
		list.remote[u.Host] = node.Region != "" && node.Region != home
		if list.index(u) < 0 {
			list.urls = append(list.urls, u)
		}
	}
	return list, nil
}

func (l *addressList) index(u *url.URL) int {
	return slices.IndexFunc(l.urls, func(other *url.URL) bool { return other.Host == u.Host })
}

func (l *addressList) isHome(u *url.URL) bool {
	remote, listed := l.remote[u.Host]
	return listed && !remote
}

// sortByRegion puts the addresses of the home region first, those of unknown regions next, and remote ones last. It
// returns the addresses of the home region. The list must not be in use yet.
func (l *addressList) sortByRegion() (home []*url.URL) {
	var unlisted, remote []*url.URL
	for _, u := range l.urls {
		switch {
		case l.isHome(u):
			home = append(home, u)
		case l.remote[u.Host]:
			remote = append(remote, u)
		default:
			unlisted = append(unlisted, u)
		}
	}
	l.urls = slices.Concat(home, unlisted, remote)
	return home
}

func (c *Client) isRemote(n int64) bool { return c.addresses.Load().remote[c.base(n).Host] }

// Addresses returns the URLs of Options.Addresses.
func (c *Client) Addresses() (urls []string) {
	for _, u := range c.bases[:c.given] {
		urls = append(urls, u.String())
	}
	return urls
}

// Address returns the URL that the next call tries first.
func (c *Client) Address() string { return c.base(c.current.Load()).String() }

// AwayFrom returns Options.Region while the client uses a node of another region, and otherwise "".
func (c *Client) AwayFrom() string {
	if c.isRemote(c.current.Load()) {
		return c.region
	}
	return ""
}

// ReturnToPreferred undoes a failover. It tries the addresses before the current one in order, and switches to the
// first whose node can reach a leader, if there is one. It does not block other calls.
func (c *Client) ReturnToPreferred(ctx context.Context) {
	start := c.current.Load()
	c.switchToWorking(ctx, start, start%int64(c.Nodes()))
}

// LeaveNode tries all other addresses in order, and switches to the first whose node can reach a leader. It reports
// whether there was one. It does not block other calls.
func (c *Client) LeaveNode(ctx context.Context) bool {
	return c.switchToWorking(ctx, c.current.Load(), int64(c.Nodes()))
}

// switchToWorking tries the first n addresses, except the one at start.
func (c *Client) switchToWorking(ctx context.Context, start, n int64) bool {
	for i := range n {
		if i == start%int64(c.Nodes()) {
			continue
		}
		k := call{method: get, path: "/v1/acl/me", query: url.Values{"consistency": {"strong"}}, out: &v1.Identity{}}
		resp, _, err := c.try(ctx, c.base(i), k)
		if err == nil && c.checkResponse(ctx, c.base(i), k, resp) == nil {
			c.prefer(start, i)
			return true
		}
	}
	return false
}

// Learn gives the client the addresses and CAs that a cluster has reported, in place of those from an earlier call.
// After an error, nothing has changed.
//
// The client tries these addresses after its configured ones. Unless cluster.Own is set, it then sorts all addresses,
// so that the nodes of cluster.Region come first and the nodes of other regions last.
//
// The client trusts these CAs in addition to its configured ones. Of those, or of the system's, it stops trusting a CA
// whose Fingerprint is in retired, and one that the same cluster has created before the newest of these.
func (c *Client) Learn(cluster v1.Connection, retired []string) error {
	list, err := c.extend(cluster.Addresses, cluster.Region)
	if err != nil {
		return err
	}

	learned := newLearnedCAs(cluster.CAs, retired)
	roots := x509.NewCertPool()
	if c.ownCAs == nil {
		if system, err := x509.SystemCertPool(); err == nil {
			roots = system
		}
	}
	for _, ca := range slices.DeleteFunc(certificatesIn(c.ownCAs), learned.excludes) {
		roots.AddCert(ca)
	}
	if len(cluster.CAs) == 0 || slices.ContainsFunc(cluster.CAs, func(ca string) bool { return !roots.AppendCertsFromPEM([]byte(ca)) }) {
		return errors.New("the cluster's CAs must be certificates in PEM")
	}
	if c.ownCAs != nil {
		learned = learnedCAs{} // roots has no excluded CA, so connections can stay open while it is the same
	}
	c.transport.trust(roots, learned)

	current := c.base(c.current.Load())
	var home []*url.URL
	if !cluster.Own {
		home = list.sortByRegion()
	}
	if old := c.addresses.Swap(list); len(home) > 0 && old.index(home[0]) != 0 && !list.isHome(current) {
		// The preferred node is new, so the client has not failed over from it and need not wait for ReturnToPreferred.
		current = home[0]
	}
	c.current.Store(int64(max(list.index(current), 0)))
	return nil
}

// Fingerprint returns the SHA-256 of a certificate in PEM, as in v1.CA.
func Fingerprint(certificate string) string {
	block, _ := pem.Decode([]byte(certificate))
	return fmt.Sprintf("%x", sha256.Sum256(cmp.Or(block, &pem.Block{}).Bytes))
}

// trustingTransport is a transport whose CAs can be replaced while requests run.
type trustingTransport struct {
	dial        func(ctx context.Context, network, addr string) (net.Conn, error) // Options.Dial
	idleTimeout time.Duration
	current     atomic.Pointer[http.Transport]
	learned     atomic.Pointer[learnedCAs] // of current
}

// trust sets the CAs, or the system's if roots is nil. If they differ from the previous ones, no later request uses an
// earlier connection or TLS session.
func (t *trustingTransport) trust(roots *x509.CertPool, learned learnedCAs) {
	previous := t.learned.Swap(&learned)
	if old := t.current.Load(); old != nil && old.TLSClientConfig.RootCAs.Equal(roots) && learned.equal(*previous) {
		return
	}
	next := transport(&tls.Config{
		MinVersion:         tls.VersionTLS12,
		ClientSessionCache: tls.NewLRUClientSessionCache(16),
		RootCAs:            roots,
		VerifyConnection:   learned.verify,
	})
	next.IdleConnTimeout = cmp.Or(t.idleTimeout, next.IdleConnTimeout)
	if t.dial != nil {
		next.Proxy = nil
		next.DialContext = t.dial
		next.DialTLSContext = nil
	}
	if old := t.current.Swap(next); old != nil {
		old.CloseIdleConnections()
	}
}

func (t *trustingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.current.Load().RoundTrip(r)
}

func (t *trustingTransport) CloseIdleConnections() { t.current.Load().CloseIdleConnections() }
