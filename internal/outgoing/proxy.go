package outgoing

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"loggia/internal/httpclient"
)

// Proxy chooses the proxy for a request, as http.Transport.Proxy does. A nil Proxy means direct connections.
type Proxy = func(*http.Request) (*url.URL, error)

var domainName = regexp.MustCompile(`^[a-z0-9_-]+(\.[a-z0-9_-]+)*$`)

// ParseProxy returns a Proxy that sends every request to address, except those for the hosts in noProxy: domains
// (with their subdomains), IP addresses and networks. It returns nil for an empty address.
func ParseProxy(address string, noProxy []string) (Proxy, error) {
	if address == "" {
		if len(noProxy) > 0 {
			return nil, errors.New("no_proxy: has no effect without proxy")
		}
		return nil, nil
	}

	proxy, err := url.Parse(address)
	if err != nil || proxy.Scheme != "http" && proxy.Scheme != "https" || proxy.Hostname() == "" ||
		strings.Trim(proxy.Path, "/") != "" || proxy.RawQuery != "" {
		// The value may contain a password, so it is not repeated.
		return nil, errors.New("proxy: must be a URL such as http://proxy.example.org:3128")
	}

	var domains []string
	var networks []netip.Prefix
	for i, entry := range noProxy {
		if network, err := netip.ParsePrefix(entry); err == nil {
			networks = append(networks, network)
		} else if ip, err := netip.ParseAddr(entry); err == nil {
			networks = append(networks, netip.PrefixFrom(ip, ip.BitLen()))
		} else if domain := strings.ToLower(strings.Trim(strings.TrimPrefix(entry, "*."), ".")); domainName.MatchString(domain) {
			domains = append(domains, domain)
		} else {
			return nil, fmt.Errorf("no_proxy[%d]: %.64q: must be a domain, an IP address or a network, without a port", i, entry)
		}
	}

	return func(req *http.Request) (*url.URL, error) {
		host := strings.ToLower(strings.TrimSuffix(req.URL.Hostname(), "."))
		ip, _ := netip.ParseAddr(host) // for a name, the zero address, which no network contains
		if slices.ContainsFunc(domains, func(d string) bool { return host == d || strings.HasSuffix(host, "."+d) }) ||
			slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(ip) }) {
			return nil, nil
		}
		return proxy, nil
	}, nil
}

// proxyTransport uses separate transports for direct and proxied requests. Only the direct one restricts the addresses
// that it dials. The proxy can therefore have a private address without that address becoming an allowed source.
type proxyTransport struct {
	direct, proxied *http.Transport
	rules           *rules
	resolver        *net.Resolver
}

func newProxyTransport(direct *http.Transport, r *rules, o Options) proxyTransport {
	proxied := direct.Clone()
	proxied.Proxy = o.Proxy
	proxied.DialContext = httpclient.Dial(&net.Dialer{Timeout: dialTimeout, Resolver: o.Resolver})
	proxied.OnProxyConnectResponse = func(ctx context.Context, proxy *url.URL, req *http.Request, resp *http.Response) error {
		if resp.StatusCode == http.StatusForbidden || resp.StatusCode == http.StatusProxyAuthRequired {
			return fmt.Errorf("%w: the proxy (imports.proxy) responded with status %d", ErrForbidden, resp.StatusCode)
		}
		return httpclient.CheckTunnel(ctx, proxy, req, resp)
	}
	return proxyTransport{direct: direct, proxied: proxied, rules: r, resolver: o.Resolver}
}

// RoundTrip implements http.RoundTripper for requests without a body.
func (t proxyTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	proxy, err := t.proxied.Proxy(req)
	if err != nil {
		return nil, err
	}
	if proxy == nil {
		return t.direct.RoundTrip(req)
	}
	// The proxy opens the connection, so the target's address can only be checked in advance. Nodes behind a proxy
	// often cannot resolve external names. For such a name, only the list of allowed origins and the proxy restrict the
	// request.
	timeout := lookupTimeout
	if t.rules.publicOnly { // no list of origins covers this host, so the lookup must succeed
		timeout = dialTimeout
	}
	ctx, cancel := context.WithTimeout(req.Context(), timeout)
	defer cancel()
	addresses, err := t.resolver.LookupNetIP(ctx, "ip", req.URL.Hostname())
	if err != nil && t.rules.publicOnly {
		return nil, fmt.Errorf("cannot check that a redirect leads to a public address: %w", err)
	}
	for _, ip := range addresses {
		if err := t.rules.dials(netip.AddrPortFrom(ip, 0).String()); err != nil {
			return nil, err
		}
	}
	return t.proxied.RoundTrip(req)
}

// CloseIdleConnections is called by http.Client.
func (t proxyTransport) CloseIdleConnections() {
	t.direct.CloseIdleConnections()
	t.proxied.CloseIdleConnections()
}
