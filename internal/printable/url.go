package printable

import (
	"strings"

	"loggia/internal/lazyregexp"
)

const (
	redactedQuery      = "?REDACTED"
	redactedFeedSecret = "loggia-feed.REDACTED"
)

// feedSecret matches the secrets of package api/feed, also if they are cut off or mistyped.
var feedSecret = lazyregexp.New(`loggia-feed\.[0-9a-f]{8}-[\w.-]*`)

// URL replaces the parts of a URL that may be secret: the query and fragment, which often carry a signature or a token,
// and the secret of a Loggia feed in the path.
func URL(url string) string {
	if i := strings.IndexAny(url, "?#"); i >= 0 {
		url = url[:i] + redactedQuery
	}
	return WithoutFeedSecrets(url)
}

// WithoutFeedSecrets replaces the secrets of Loggia feeds in any text.
func WithoutFeedSecrets(text string) string {
	return feedSecret().ReplaceAllLiteralString(text, redactedFeedSecret)
}

// IsRedacted reports whether URL has replaced a part of url.
func IsRedacted(url string) bool {
	return strings.HasSuffix(url, redactedQuery) || strings.Contains(url, redactedFeedSecret)
}
