package printable

import "strings"

// URL replaces the query and fragment of a URL, which often carry a signature or a token.
func URL(url string) string {
	if i := strings.IndexAny(url, "?#"); i >= 0 {
		return url[:i] + "?REDACTED"
	}
	return url
}
