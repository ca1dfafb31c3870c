package trustedproxy

import (
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
)

var proxies, _ = Parse([]string{"10.0.0.0/24", "2001:db8::1"})

func resolve(peer, forwardedFor, forwardedHost string) *http.Request {
	return proxies.Resolve(&http.Request{RemoteAddr: peer, Host: "node", Header: http.Header{
		"X-Forwarded-For": strings.Split(forwardedFor, "\n"), "X-Forwarded-Host": {forwardedHost},
		"Forwarded": {"for=203.0.113.9;host=other"}, "X-Real-Ip": {"203.0.113.9"}}})
}

func TestClientAddress(t *testing.T) {
	for _, c := range []struct{ name, peer, header, want string }{
		{"untrusted peer", "192.0.2.1:9", "198.51.100.7", "192.0.2.1:9"},
		{"no header", "10.0.0.1:9", "", "10.0.0.1:9"},
		{"one proxy", "10.0.0.1:9", "192.0.2.1", "192.0.2.1:0"},
		{"two proxies", "[2001:db8::1]:9", "192.0.2.1, 10.0.0.2", "192.0.2.1:0"},
		{"the client's own value", "10.0.0.1:9", "198.51.100.7, 192.0.2.1", "192.0.2.1:0"},
		{"the client's own line", "10.0.0.1:9", "10.0.0.3\n192.0.2.1", "192.0.2.1:0"},
		{"a client in the proxies' network", "10.0.0.1:9", "10.0.0.3", "10.0.0.3:0"},
		{"port", "10.0.0.1:9", "192.0.2.1:4711", "192.0.2.1:0"},
		{"IPv6", "10.0.0.1:9", "[2001:db8::2]", "[2001:db8::2]:0"},
		{"mapped IPv4", "[::ffff:10.0.0.1]:9", "::ffff:192.0.2.1", "192.0.2.1:0"},
		{"no address", "10.0.0.1:9", "198.51.100.7, unknown", "10.0.0.1:9"},
	} {
		if got := resolve(c.peer, c.header, "").RemoteAddr; got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestHost(t *testing.T) {
	for header, want := range map[string]string{"": "node", "a.example:8443": "a.example:8443", "[::1]:1": "[::1]:1",
		"claimed, a.example": "a.example", "a.example/path": "node", "user@a.example": "node"} {
		if got := resolve("10.0.0.1:9", "", header).Host; got != want {
			t.Errorf("%q: %s, want %s", header, got, want)
		}
	}
	if got := resolve("192.0.2.1:9", "", "a.example").Host; got != "node" {
		t.Errorf("an untrusted peer set the host to %s", got)
	}
}

func TestParseRefuses(t *testing.T) {
	for _, entry := range []string{"", "proxy.example", "10.0.0.1:443", "10.0.0.0/33", "0.0.0.0/0", "::/0",
		"::ffff:10.0.0.0/120"} {
		if _, err := Parse([]string{entry}); err == nil || !strings.Contains(err.Error(), entry) {
			t.Errorf("%q: %v", entry, err)
		}
	}
}

func FuzzResolve(f *testing.F) {
	f.Add("192.0.2.1, [::1%eth0]:80", "a.example:1")
	f.Fuzz(func(t *testing.T, forwardedFor, host string) {
		r := resolve("10.0.0.1:9", forwardedFor, host)
		if _, err := netip.ParseAddrPort(r.RemoteAddr); err != nil {
			t.Error(err)
		}
		if u, err := url.Parse("https://" + r.Host); err == nil && u.Host != r.Host {
			t.Errorf("host %q is more than a host", r.Host)
		}
		if got := resolve("10.0.0.1:9", forwardedFor+",192.0.2.1", host).RemoteAddr; got != "192.0.2.1:0" {
			t.Errorf("the client chose the address %s", got)
		}
	})
}
