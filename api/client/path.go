package client

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"loggia/gallery"
)

const maxRedirects = 10

// escape joins path segments, each escaped.
func escape(segments ...string) string {
	var b strings.Builder
	for _, s := range segments {
		b.WriteByte('/')
		b.WriteString(url.PathEscape(s))
	}
	return b.String()
}

// checkNames refuses a name that could address another resource. Escaping is not enough, since proxies may decode and
// clean a path. Only the directory has names with slashes, such as the group "/staff/ops". ARM ignores empty segments.
func (k call) checkNames() error {
	for segment := range strings.SplitSeq(strings.TrimPrefix(k.path, "/"), "/") {
		name, _ := url.PathUnescape(segment) // the client has escaped it
		if name == "" && k.arm == nil || strings.Contains("/"+name+"/", "/./") || strings.Contains("/"+name+"/", "/../") ||
			strings.Contains(name, "/") && !strings.HasPrefix(k.path, "/v1/acl/") {
			return &gallery.Error{Kind: gallery.ErrInvalid,
				Message: fmt.Sprintf(`name %.100q: must not be empty, "." or "..", or contain "/"; give the resource's own name`, name)}
		}
	}
	return nil
}

// sameResource is an http.Client.CheckRedirect that follows a redirect only if it changes nothing but the server.
func sameResource(next *http.Request, via []*http.Request) error {
	if len(via) >= maxRedirects || next.URL.Scheme != "https" || next.Method != via[0].Method ||
		next.URL.RequestURI() != via[0].URL.RequestURI() {
		return http.ErrUseLastResponse
	}
	return nil
}
