package template

import (
	"cmp"
	"net"
	"net/url"
	"strconv"
	"strings"
)

var defaultPorts = map[string]int64{"http": 80, "https": 443}

// parseURI returns the components of a URI. The default port of its scheme is null, and an empty query is absent.
func parseURI(s scope, a []any) any {
	u, err := url.Parse(as[string](s, a[0]))
	if err != nil || !u.IsAbs() || u.Host == "" {
		s.fail("Expected an absolute URI with a host, such as https://example.com/path.")
	}
	out := Object{"scheme": u.Scheme, "host": strings.ToLower(strings.TrimSuffix(u.Host, ":"+u.Port())), "port": nil,
		"path": cmp.Or(u.EscapedPath(), "/")}
	if u.Port() != "" {
		if port := s.port(u.Port()); port != defaultPorts[u.Scheme] {
			out["port"] = port
		}
	}
	if u.RawQuery != "" {
		out["query"] = "?" + u.RawQuery
	}
	return out
}

func (s scope) port(value any) int64 {
	port := toInt(s, value)
	if port < 0 || port > 65535 {
		s.fail("The port is %d. It must be 0 to 65535.", port)
	}
	return port
}

// buildURI is the reverse of parseURI.
func buildURI(s scope, a []any) any {
	components := as[Object](s, a[0])
	if others := sortedKeys(without(components, "scheme", "host", "port", "path", "query")); len(others) > 0 {
		s.fail("'%.100s' is not a component. Use scheme, host, port, path and query.", others[0])
	}
	text := func(name string) string { return optional[string](s, Get(components, name)) }
	scheme := strings.ToLower(text("scheme"))
	host := strings.ToLower(text("host"))
	if port := Get(components, "port"); port != nil && s.port(port) != defaultPorts[scheme] {
		host = net.JoinHostPort(strings.Trim(host, "[]"), strconv.FormatInt(s.port(port), 10))
	}
	path := strings.NewReplacer("?", "%3F", "#", "%23").Replace(strings.TrimPrefix(text("path"), "/"))
	u, err := url.Parse(scheme + "://" + host + "/" + path)
	if err != nil || u.Host != host || u.Hostname() == "" {
		s.fail("The components do not make a URI. Give a scheme and a host, and write %% in the path as %%25.")
	}
	u.RawQuery = strings.NewReplacer(" ", "%20", "#", "%23").Replace(strings.TrimPrefix(text("query"), "?"))
	return u.String()
}
