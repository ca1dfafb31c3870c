package dev

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"loggia/internal/clierr"
	"loggia/internal/httpclient"
	"loggia/internal/outgoing"
	"loggia/internal/textinput"
)

// NoProxy is the value of Options.ImportProxy that ignores the environment.
const NoProxy = "none"

// importProxy returns the values for the settings imports.proxy and imports.no_proxy. Unlike a server, the development
// cluster uses the proxy environment variables by default, as the user's other tools do.
func importProxy(o Options) (proxy string, noProxy []string, err error) {
	bypassed := textinput.List(cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy")))
	proxy = o.ImportProxy
	if proxy == "" && !slices.Contains(bypassed, "*") {
		proxy = environmentProxy(o)
	}
	if proxy == "" || proxy == NoProxy {
		return "", nil, nil
	}
	if _, err := outgoing.ParseProxy(proxy, nil); err != nil {
		return "", nil, clierr.Usagef("--imports-%w, or %s", err, NoProxy)
	}

	noProxy = []string{"localhost", "127.0.0.0/8", "::1"}
	for _, entry := range bypassed {
		if host, _, hasPort := strings.Cut(entry, ":"); hasPort && strings.Count(entry, ":") == 1 {
			entry = host
		}
		if _, err := outgoing.ParseProxy(proxy, []string{entry}); err == nil {
			noProxy = append(noProxy, entry)
		}
	}
	return proxy, noProxy, nil
}

// environmentProxy returns the proxy that the environment sets for the allowed import origins, or "". It prints a
// warning if the variable has a value that nodes cannot use.
func environmentProxy(o Options) string {
	if len(o.ImportOrigins)+len(o.Accounts) == 0 {
		return ""
	}
	name, err := httpclient.ProxyVariable("https")
	if name == "" && slices.ContainsFunc(o.ImportOrigins, func(origin string) bool { return strings.HasPrefix(origin, "http://") }) {
		name, err = httpclient.ProxyVariable("http")
	}
	if name == "" {
		return ""
	}
	proxy := os.Getenv(name)
	if !strings.Contains(proxy, "://") {
		proxy = "http://" + proxy
	}
	if _, unusable := outgoing.ParseProxy(proxy, nil); err != nil || unusable != nil {
		fmt.Fprintf(o.Log, "warning: imports use no proxy, because %s is not an http or https URL; pass --imports-proxy\n", name)
		return ""
	}
	return proxy
}
