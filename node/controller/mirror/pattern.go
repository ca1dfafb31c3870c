package mirror

import (
	"html"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	"loggia/internal/printable"
)

// pattern is a URL whose path segments may contain the wildcard *. Its methods do not change it.
type pattern struct {
	origin   string
	segments []string // escaped, so %2A is no wildcard
	query    string   // with its "?"
}

func parsePattern(text string) (p pattern) {
	if i := strings.IndexByte(text, '?'); i >= 0 {
		text, p.query = text[:i], text[i:]
	}
	scheme, rest, _ := strings.Cut(text, "://")
	host, rest, _ := strings.Cut(rest, "/")
	p.origin, p.segments = scheme+"://"+host, strings.Split(rest, "/")
	return p
}

// String returns the URL without its query and without the secret of a feed, for messages.
func (p pattern) String() string {
	p.query = ""
	return printable.URL(p.url(""))
}

// url returns the URL with a suffix after its path.
func (p pattern) url(suffix string) string {
	return p.origin + "/" + strings.Join(p.segments, "/") + suffix + p.query
}

func (p pattern) path() string { return unescape("/" + strings.Join(p.segments, "/")) }

// firstWildcard returns the index of the first segment with a wildcard, or -1.
func (p pattern) firstWildcard() int {
	return slices.IndexFunc(p.segments, func(s string) bool { return strings.Contains(s, "*") })
}

// directory returns the directory that contains segment i.
func (p pattern) directory(i int) pattern {
	p.segments = append(p.segments[:i:i], "")
	return p
}

// upTo returns segment i as a directory, or the file if that is the last segment.
func (p pattern) upTo(i int) pattern {
	if i == len(p.segments)-1 {
		return p
	}
	return p.directory(i + 1)
}

// with replaces the segments from i on by names.
func (p pattern) with(i int, names ...string) pattern {
	p.segments = slices.Clone(p.segments)
	for n, name := range names {
		p.segments[i+n] = url.PathEscape(name)
	}
	return p
}

// matches reports whether the segments from i on match the names.
func (p pattern) matches(i int, names ...string) bool {
	for n, name := range names {
		if i+n >= len(p.segments) || !matchSegment(p.segments[i+n], name) {
			return false
		}
	}
	return true
}

// follow gives p the names that were found for another pattern, as far as both are written alike. That keeps a file with
// the list of the same build: in the same directory, or beside it with a suffix such as .sha512.
func (p pattern) follow(other, found pattern) pattern {
	p.segments = slices.Clone(p.segments)
	for i := 0; p.origin == other.origin && i < min(len(p.segments), len(other.segments)); i++ {
		suffix, alike := strings.CutPrefix(other.segments[i], p.segments[i])
		last := i == len(p.segments)-1 && i == len(other.segments)-1
		if !alike || suffix != "" && (!last || strings.Contains(suffix, "*") || strings.HasSuffix(p.segments[i], "*")) {
			break
		}
		p.segments[i] = strings.TrimSuffix(found.segments[i], suffix)
	}
	return p
}

func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// compare orders two lists of names that match the segments from i on, by what their wildcards matched.
func (p pattern) compare(i int, a, b []string) int {
	for n := range min(len(a), len(b)) {
		x, _ := splitMatch(p.segments[i+n], a[n])
		y, _ := splitMatch(p.segments[i+n], b[n])
		if order := slices.CompareFunc(x, y, compareNatural); order != 0 {
			return order
		}
	}
	return 0
}

// matchSegment reports whether a name from a server matches a segment. No name that leaves the directory does.
func matchSegment(segment, name string) bool {
	_, ok := splitMatch(segment, name)
	return ok
}

// splitMatch returns what each wildcard of a segment matches in a name. Each match includes the literal text before it,
// so that a number stays whole in a segment like os-1*.img.
func splitMatch(segment, name string) (matches []string, ok bool) {
	if name == "" || name == "." || name == ".." || len(name) > maxName || strings.ContainsAny(name, `/\`) {
		return nil, false
	}
	parts := strings.Split(segment, "*")
	name, ok = strings.CutPrefix(name, unescape(parts[0]))
	if !ok || len(parts) == 1 {
		return nil, ok && name == ""
	}
	for n := 1; n < len(parts); n++ {
		var match string
		if n < len(parts)-1 {
			match, name, ok = strings.Cut(name, unescape(parts[n]))
		} else {
			match, ok = strings.CutSuffix(name, unescape(parts[n]))
		}
		if !ok {
			return nil, false
		}
		matches = append(matches, unescape(parts[n-1])+match)
	}
	return matches, true
}

var link = regexp.MustCompile(`(?i)\shref\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s>]+))`)

// indexNames returns the entries of the directory dir that its HTML index links to, each once. Absolute links
// count if their parent has the directory's name, because a redirect may have led to a server with another prefix.
func indexNames(page []byte, dir string) (names []string) {
	for _, m := range link.FindAllSubmatch(page, -1) {
		u, err := url.Parse(html.UnescapeString(string(m[1]) + string(m[2]) + string(m[3])))
		if err != nil || u.Opaque != "" {
			continue
		}
		parent, name := path.Split(strings.TrimSuffix(u.Path, "/"))
		if name != "" && (parent == "" || parent == "./" || path.Base(parent) == path.Base(dir)) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
