package sas

import (
	"net/http"
	"strings"
)

// AcceptEscaped makes SAS URLs routable after AzCopy or an Azure SDK has rebuilt them. These split the path into the
// container "v1" and the blob "links/TOKEN", and escape the slash in the blob's name.
func AcceptEscaped(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawPath != "" && strings.HasPrefix(r.URL.Path, Path) {
			r = r.Clone(r.Context())
			r.URL.RawPath = ""
		}
		next.ServeHTTP(w, r)
	})
}
