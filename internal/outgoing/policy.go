// Package outgoing fetches user-supplied URLs, subject to the operator's policy. It checks each dialed address and each
// redirect.
package outgoing

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Fetch errors wrap one of these, or a possibly transient network error.
var (
	ErrForbidden = errors.New("the address is not allowed")             // by the operator's rules
	ErrInvalid   = errors.New("the URL is malformed")                   //
	ErrMissing   = errors.New("the source does not exist")              // 404, 410
	ErrRefused   = errors.New("the source denied access")               // 401, 403
	ErrChanged   = errors.New("the source changed during the download") //
	ErrTooLarge  = errors.New("the source is too large")                //
	ErrNoRoom    = errors.New("not enough space for a temporary file")  // transient
	ErrContent   = errors.New("the source cannot be used")              // empty, or in an unsupported encoding
)

// Permanent reports whether retrying is pointless.
func Permanent(err error) bool {
	for _, e := range []error{ErrForbidden, ErrInvalid, ErrMissing, ErrRefused, ErrTooLarge, ErrContent} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// Policy says what may be fetched. The zero value allows nothing.
type Policy struct {
	// Allow lists origins as "https://host[:port]". The host "*.domain" matches all subdomains. HTTP is allowed only
	// for origins listed with "http://".
	Allow []string
	// Networks lists the private or otherwise reserved networks that may be dialed.
	Networks []string
	// PublicRedirects lets an allowed origin redirect to any HTTPS host with a public address. Networks does not apply there.
	PublicRedirects bool
}

// Validate checks the policy's syntax.
func (p Policy) Validate() error {
	_, err := p.rules()
	return err
}

// rules is a parsed Policy.
type rules struct {
	origins  []origin
	networks []netip.Prefix

	publicRedirects bool
	publicOnly      bool // these rules are for the hosts that only a redirect names
}

type origin struct {
	scheme, host, port string
	below              bool // matches all subdomains
}

// Limits on URLs, in bytes. Redirects often lead to presigned URLs with long session tokens.
const (
	maxURL         = 2 << 10
	maxRedirectURL = 32 << 10
)

func (p Policy) rules() (*rules, error) {
	out := &rules{publicRedirects: p.PublicRedirects}
	for i, text := range p.Allow {
		u, err := url.Parse(text)
		if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" ||
			strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.User != nil {
			return nil, fmt.Errorf("allow[%d]: %q: must be an origin such as https://images.example.org or https://*.example.org", i, text)
		}
		host, below := strings.CutPrefix(strings.ToLower(strings.TrimSuffix(u.Hostname(), ".")), "*.")
		if host == "" || strings.Contains(host, "*") {
			return nil, fmt.Errorf("allow[%d]: %q: * is allowed only before a domain, as in https://*.example.org", i, text)
		}
		out.origins = append(out.origins, origin{u.Scheme, host, portOf(u), below})
	}
	for i, text := range p.Networks {
		n, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("networks[%d]: %q: must be a network such as 10.0.0.0/8", i, text)
		}
		out.networks = append(out.networks, n.Masked())
	}
	return out, nil
}

func portOf(u *url.URL) string {
	switch {
	case u.Port() != "":
		return u.Port()
	case u.Scheme == "http":
		return "80"
	}
	return "443"
}

// parse reads a URL of at most limit bytes.
func parse(text string, limit int) (*url.URL, error) {
	if len(text) > limit {
		return nil, fmt.Errorf("%w: longer than %d bytes", ErrInvalid, limit)
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Opaque != "" || u.Host == "" || u.Hostname() == "":
		return nil, fmt.Errorf("%w: it must be http or https with a host", ErrInvalid)
	case u.Scheme != "https" && u.Scheme != "http":
		return nil, fmt.Errorf("%w: the scheme must be http or https", ErrInvalid)
	case u.User != nil:
		return nil, fmt.Errorf("%w: it must not contain credentials", ErrInvalid)
	case u.Fragment != "":
		return nil, fmt.Errorf("%w: it must have no fragment", ErrInvalid)
	case strings.ContainsAny(u.Host, " \t\r\n\\"):
		return nil, fmt.Errorf("%w: the host contains invalid characters", ErrInvalid)
	}
	return u, nil
}

// lists reports whether the operator allows the origin of u.
func (r *rules) lists(u *url.URL) bool {
	host, port := strings.ToLower(strings.TrimSuffix(u.Hostname(), ".")), portOf(u)
	for _, o := range r.origins {
		if o.scheme != u.Scheme || o.port != port {
			continue
		}
		if host == o.host && !o.below || o.below && strings.HasSuffix(host, "."+o.host) {
			return true
		}
	}
	return false
}

// allows returns an error that names every setting that the URLs would need. It resolves no names, since that would let
// any user probe the operator's DNS.
func (r *rules) allows(urls ...*url.URL) error {
	var origins, networks, missing []string
	unresolved := false
	for _, u := range urls {
		ip, literal := literalAddress(u.Hostname())
		listed := r.lists(u)
		if !listed {
			origins = append(origins, u.Scheme+"://"+u.Host)
			unresolved = unresolved || !literal
		}
		if literal && (!listed || u.Hostname() != "localhost") && r.dials(netip.AddrPortFrom(ip, 0).String()) != nil {
			networks = append(networks, netip.PrefixFrom(ip, ip.BitLen()).String())
		}
	}
	if len(origins) > 0 {
		missing = append(missing, strings.Join(slices.Compact(origins), " and ")+" to imports.allow")
	}
	if len(networks) > 0 {
		missing = append(missing, strings.Join(slices.Compact(networks), " and ")+" to imports.networks")
	}
	if unresolved {
		missing = append(missing, "the server's address to imports.networks if it is private")
	}
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("%w: an operator must add %s, and reload the nodes", ErrForbidden, strings.Join(missing, ", and "))
}

// allowsRedirect checks that a redirect from an allowed origin may lead to u.
func (r *rules) allowsRedirect(u *url.URL) error {
	switch {
	case r.lists(u) || r.publicRedirects && u.Scheme == "https":
		return nil
	case u.Scheme == "https":
		return fmt.Errorf("redirected to %s: %w; for a public mirror network, set imports.public_redirects instead", u.Host, r.allows(u))
	}
	return fmt.Errorf("redirected to %s: %w", u.Host, r.allows(u))
}

// special lists the non-public networks that netip does not classify as such.
var special = func() []netip.Prefix {
	var out []netip.Prefix
	for _, s := range []string{"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24",
		"192.88.99.0/24", "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "240.0.0.0/4",
		"64:ff9b::/96", "64:ff9b:1::/48", "100::/64", "2001::/23", "2001:db8::/32", "2002::/16", "fec0::/10"} {
		out = append(out, netip.MustParsePrefix(s))
	}
	return out
}()

// dials checks that an address is public or in a network that the operator allows.
func (r *rules) dials(address string) error {
	ap, err := netip.ParseAddrPort(address)
	if err != nil {
		return fmt.Errorf("%w: %s", ErrForbidden, address)
	}
	ip := ap.Addr().Unmap().WithZone("")
	for _, n := range r.networks {
		if n.Contains(ip) {
			return nil
		}
	}
	open := ip.IsGlobalUnicast() && !ip.IsPrivate()
	for _, n := range special {
		open = open && !n.Contains(ip)
	}
	if !open && r.publicOnly {
		return fmt.Errorf("%w: a redirect leads to %s, which is not a public address; such a server must be in "+
			"both imports.allow and imports.networks", ErrForbidden, ip)
	}
	if !open {
		return fmt.Errorf("%w: %s is not a public address and is not listed in imports.networks", ErrForbidden, ip)
	}
	return nil
}

// refusal removes the URL from an error, because it may contain a secret signature.
func refusal(err error) error {
	var u *url.Error
	for errors.As(err, &u) {
		err = u.Err
	}
	if err != nil && urlSecret.MatchString(err.Error()) {
		return redactedError{err}
	}
	return err
}

// urlSecret matches a query or credentials. net/http quotes them from a malformed Location header or status line.
var urlSecret = regexp.MustCompile(`\?[^"]+|//[^/\s"]*@`)

type redactedError struct{ error }

func (e redactedError) Error() string {
	return urlSecret.ReplaceAllString(e.error.Error(), "[REDACTED]")
}
func (e redactedError) Unwrap() error { return e.error }
