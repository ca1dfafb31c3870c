// Package trustedproxy finds the client of a request that came through reverse proxies.
package trustedproxy

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"loggia/internal/lazyregexp"
)

const maxEntries = 1024

// List holds the networks of the trusted proxies. The zero value trusts nobody.
type List []netip.Prefix

// Parse reads IP addresses and networks in CIDR notation.
func Parse(entries []string) (List, error) {
	if len(entries) > maxEntries {
		return nil, fmt.Errorf("%d entries: the limit is %d; use networks such as 10.0.0.0/24", len(entries), maxEntries)
	}
	var list List
	for _, entry := range entries {
		network, err := netip.ParsePrefix(entry)
		if address, addressErr := netip.ParseAddr(entry); addressErr == nil {
			network, err = address.Unmap().Prefix(address.Unmap().BitLen())
		}
		switch {
		case err != nil || network.Addr().Is4In6():
			return nil, fmt.Errorf("%.64q: must be an IP address or a network such as 10.0.0.0/24", entry)
		case network.Bits() == 0:
			return nil, fmt.Errorf("%q: would let every client choose its address; list only the proxies", entry)
		}
		list = append(list, network)
	}
	return list, nil
}

// Trusts reports whether an IP address, with or without a port, is that of a trusted proxy.
func (l List) Trusts(address string) bool {
	ip, ok := parseAddress(address)
	return ok && slices.ContainsFunc(l, func(network netip.Prefix) bool { return network.Contains(ip) })
}

var hostAndPort = lazyregexp.New(`^([\w.-]{1,253}|\[[0-9a-fA-F:.]{2,45}])(:\d{1,5})?$`)

// Resolve returns r with the client's address and host, if a trusted proxy sent it. Only X-Forwarded-For and
// X-Forwarded-Host count: a proxy passes on unchecked the headers that it does not set, such as Forwarded.
func (l List) Resolve(r *http.Request) *http.Request {
	if !l.Trusts(r.RemoteAddr) {
		return r
	}
	r = r.WithContext(r.Context())
	// Each proxy appends its peer. Everything before the last untrusted address is the client's own claim.
	for _, hop := range slices.Backward(values(r.Header, "X-Forwarded-For")) {
		ip, ok := parseAddress(hop)
		if !ok {
			break
		}
		r.RemoteAddr = netip.AddrPortFrom(ip, 0).String()
		if !l.Trusts(r.RemoteAddr) {
			break
		}
	}
	hosts := values(r.Header, "X-Forwarded-Host")
	if host := strings.TrimSpace(hosts[len(hosts)-1]); hostAndPort().MatchString(host) {
		r.Host = host
	}
	return r
}

// values returns the comma-separated values of all lines of a header, or one empty value.
func values(h http.Header, name string) []string {
	return strings.Split(strings.Join(h.Values(name), ","), ",")
}

func parseAddress(text string) (netip.Addr, bool) {
	text = strings.TrimSpace(text)
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	if withPort, portErr := netip.ParseAddrPort(text); portErr == nil {
		ip, err = withPort.Addr(), nil
	}
	return ip.Unmap().WithZone(""), err == nil
}
