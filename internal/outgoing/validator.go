package outgoing

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"strings"
	"time"

	"loggia/internal/lazyregexp"
)

const (
	// minModifiedAge is how old a Last-Modified must be to identify a file, which can change twice within one second.
	minModifiedAge = 2 * time.Second
	// lastPlaceholderYear covers the dates that reproducible builds give every file, such as those of 1970, 1980 and 2000.
	lastPlaceholderYear = 2000
)

// contentHash matches an ETag with a hash of at least 128 bits. Those that servers derive from a file's date and size
// have shorter parts.
var contentHash = lazyregexp.New(`[0-9A-Za-z+/]{22}`)

// lastModified returns the date of a response's file, and its age by the server's clock.
func lastModified(resp *http.Response) (date time.Time, age time.Duration, ok bool) {
	now, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	date, err = http.ParseTime(resp.Header.Get("Last-Modified"))
	return date.UTC(), now.Sub(date), err == nil
}

// modified returns the date by which a file can be ordered among its other builds, or zero.
func modified(resp *http.Response) time.Time {
	date, age, ok := lastModified(resp)
	if !ok || age < 0 || date.Year() <= lastPlaceholderYear {
		return time.Time{}
	}
	return date
}

// isFixed reports whether a date looks chosen, so that the next build may have it too.
func isFixed(date time.Time) bool {
	return date.Year() <= lastPlaceholderYear || date.Equal(date.Truncate(24*time.Hour))
}

// validators lists the usable validators of a response: Last-Modified, the ETag, and both combined. After a redirect
// only the first is reliable, because the servers of a mirror network agree on Last-Modified and not on the ETag.
// A fixed date is no validator, and neither is an ETag that may be derived from it, as those of nginx and Apache are.
func validators(resp *http.Response) (out []string) {
	add := func(value string) {
		sum := sha256.Sum256([]byte(value))
		out = append(out, hex.EncodeToString(sum[:16]))
	}
	date, age, dated := lastModified(resp)
	fixed := dated && isFixed(date)
	if dated && !fixed && age >= minModifiedAge {
		add(date.Format(time.RFC3339))
	}
	if etag := resp.Header.Get("ETag"); strings.HasPrefix(etag, `"`) && (!fixed || contentHash().MatchString(etag)) {
		add(etag)
	}
	if len(out) == 2 {
		add(out[0] + out[1])
	}
	return out
}
