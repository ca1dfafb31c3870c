package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/gallery"
	"loggia/internal/checksum"
	"loggia/internal/outgoing"
	"loggia/internal/pgp"
	"loggia/internal/textinput"
)

// Limits of one check.
const (
	maxIndex    = 4 << 20 // bytes of a directory index
	maxName     = 255     // bytes of a name that a wildcard matches
	maxRequests = 64
	statTimeout = 10 * time.Second
)

var errNoMatch = errors.New("nothing matches")

// Web reads from the origins that the node's imports configuration allows. See outgoing.Client.
type Web interface {
	Check(urls ...string) error
	ReadAll(ctx context.Context, url string, limit int64) ([]byte, error)
	Stat(ctx context.Context, url string) (outgoing.Info, error)
}

// Offer is the file that a mirror's source has.
type Offer struct {
	File     gallery.MirrorFile
	List     string    // URL of the checksum list, without wildcards
	Checksum string    // ALGORITHM:HEX
	Signer   string    // fingerprint of the key that signed the list
	Signed   time.Time // time of the list's or the file's signature

	Modified   time.Time // see outgoing.Info
	PassedOver string    // redacted URL of a newer folder or file that led to no match
}

// search is one check of a mirror's source.
type search struct {
	web        Web
	keyring    *pgp.Keyring
	requests   int
	passedOver string // see Offer
}

// findOffer resolves a mirror's URLs and verifies the list's signature. imported says whether a listed file is known.
// Errors contain no secret of a URL.
func findOffer(ctx context.Context, web Web, m *gallery.Mirror, imported func(Offer) bool) (out Offer, _ error) {
	if err := web.Check(m.URL, cmp.Or(m.Checksums, m.URL)); err != nil {
		return out, err
	}

	s := &search{web: web}
	if m.Keyring != "" {
		keyring, err := pgp.ParseKeyring([]byte(m.Keyring))
		if err != nil {
			return out, fmt.Errorf("the keyring: %w", err)
		}
		s.keyring = &keyring
	}

	var err error
	if file := parsePattern(m.URL); m.Checksums == "" {
		err = s.walk(ctx, file, func(file pattern) error { return s.describe(ctx, file, &out) })
	} else {
		out, err = s.findListed(ctx, file, parsePattern(m.Checksums))
		if err == nil {
			err = s.describeListed(ctx, m, imported(out), &out)
		}
	}
	out.PassedOver = s.passedOver

	if err == nil && s.keyring != nil && out.Signer == "" {
		err = s.addFileSignature(ctx, &out)
	}
	if err == nil {
		err = web.Check(out.File.URL) // names from the server may have made it too long
	}
	return out, err
}

func (s *search) findListed(ctx context.Context, file, lists pattern) (out Offer, _ error) {
	err := s.walk(ctx, lists, func(at pattern) error {
		text, err := s.read(ctx, at.url(""), checksum.MaxList)
		if err != nil {
			return fmt.Errorf("cannot read the checksum list %s: %w", at, err)
		}
		found := Offer{List: at.url("")}
		text, err = s.verifyList(ctx, at, text, &found)
		if err != nil {
			return fmt.Errorf("the checksum list %s: %w", at, err)
		}
		list, err := checksum.ParseList(textinput.Normalize(text))
		if err != nil {
			return err
		}
		return s.walkList(ctx, file.follow(lists, at), list, func(file pattern, name string) error {
			sum, err := list.Find(name)
			if errors.Is(err, checksum.ErrNotListed) {
				return fmt.Errorf("%w; check both URLs, and use * where the name changes with each build", err)
			}
			out = found
			out.File.URL = file.url("")
			out.Checksum = sum.Algorithm + ":" + sum.Hex
			return err
		})
	})
	return out, err
}

// walkList visits the highest match of file in the list, with its name there. If the list has none, it walks the
// server's indexes.
func (s *search) walkList(ctx context.Context, file pattern, list checksum.List, visit func(pattern, string) error) error {
	names := list.Names()
	if from := file.firstWildcard(); from >= 0 {
		depth := len(file.segments) - from
		var best []string
		var bestName string
		var tails [][]string
		for _, name := range names {
			parts := strings.Split(name, "/")
			tail := parts[max(0, len(parts)-depth):]
			if len(tail) < depth {
				continue
			}
			tails = append(tails, tail)
			if file.matches(from, tail...) && (best == nil || file.compare(from, tail, best) > 0) {
				best = tail
				bestName = name
			}
		}
		if best != nil {
			s.passedOver = cmp.Or(s.passedOver, newerFolder(file, from, tails, best))
			return visit(file.with(from, best...), bestName)
		}
		if depth == 1 && len(names) > 1 {
			return fmt.Errorf("%w %q in the checksum list", errNoMatch, file.segments[from])
		}
	}
	return s.walk(ctx, file, func(file pattern) error { return visit(file, file.path()) })
}

// newerFolder returns the highest folder among the paths of a list that file matches, if it is above that of best.
// The paths start at segment from.
func newerFolder(file pattern, from int, paths [][]string, best []string) (url string) {
	for _, names := range paths {
		for n := 1; n < len(names) && file.matches(from, names[:n]...); n++ {
			if file.compare(from, names[:n], best) > 0 {
				if mayBeRelease(names[n-1], best[n-1]) {
					best = names[:n]
					url = file.with(from, best...).upTo(from + n - 1).String()
				}
				break
			}
		}
	}
	return url
}

// mayBeRelease reports whether a name may be a later release than chosen. Beside numbered releases, names such as
// "latest", "test" and "SHA256SUMS" are not.
func mayBeRelease(name, chosen string) bool {
	numbered := func(s string) bool { return strings.ContainsAny(checksumWords.Replace(strings.ToLower(s)), digits) }
	return numbered(name) || !numbered(chosen)
}

var checksumWords = strings.NewReplacer("md5", "", "sha1", "", "sha256", "", "sha512", "")

// walk visits the URLs that match p according to the server's directory indexes, the highest first. It goes on to the
// next one only if visit finds something absent, as in the directory of a release that is being prepared,
// and records the highest that it has passed over.
func (s *search) walk(ctx context.Context, p pattern, visit func(pattern) error) error {
	i := p.firstWildcard()
	if i < 0 {
		return visit(p)
	}
	dir := p.directory(i)
	page, err := s.read(ctx, dir.url(""), maxIndex)
	if err != nil {
		return fmt.Errorf("cannot read the directory index %s: %w", dir, err)
	}
	names := slices.DeleteFunc(indexNames(page, dir.path()), func(name string) bool { return !p.matches(i, name) })
	slices.SortFunc(names, func(a, b string) int { return p.compare(i, []string{b}, []string{a}) })
	var first error
	for n, name := range names {
		err := s.walk(ctx, p.with(i, name), visit)
		if !isAbsent(err) {
			if k := slices.IndexFunc(names[:n], func(passed string) bool { return mayBeRelease(passed, name) }); k >= 0 {
				s.passedOver = p.with(i, names[k]).upTo(i).String()
			}
			return err
		}
		first = cmp.Or(first, err)
	}
	return cmp.Or(first, fmt.Errorf("%w %q in the directory index %s", errNoMatch, p.segments[i], dir))
}

// isAbsent counts a refusal too, which is what object stores answer for a missing file.
func isAbsent(err error) bool {
	return errors.Is(err, errNoMatch) || errors.Is(err, checksum.ErrNotListed) ||
		errors.Is(err, outgoing.ErrMissing) || errors.Is(err, outgoing.ErrRefused)
}

func (s *search) count() error {
	s.requests++
	if s.requests > maxRequests {
		return fmt.Errorf("a check may send at most %d requests; make the pattern more specific", maxRequests)
	}
	return nil
}

func (s *search) read(ctx context.Context, url string, limit int64) ([]byte, error) {
	if err := s.count(); err != nil {
		return nil, err
	}
	return s.web.ReadAll(ctx, url, limit)
}

// describeListed describes a file that a checksum identifies. Its date is needed only if checkNotLagging has one to compare
// it with. Otherwise a server that is slow or fails on HEAD is left to the import.
func (s *search) describeListed(ctx context.Context, m *gallery.Mirror, imported bool, out *Offer) error {
	file := parsePattern(out.File.URL)
	switch {
	case imported && !m.Status.Modified.IsZero():
		return nil
	case hasEarlierDate(m, out.File.URL):
		return s.describe(ctx, file, out)
	}
	ctx, cancel := context.WithTimeout(ctx, statTimeout)
	defer cancel()
	if err := s.describe(ctx, file, out); !imported && outgoing.Permanent(err) {
		return err
	}
	return nil
}

// describe fills in the file of an offer.
func (s *search) describe(ctx context.Context, file pattern, out *Offer) error {
	if err := s.count(); err != nil {
		return err
	}
	info, err := s.web.Stat(ctx, file.url(""))
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", file, err)
	}
	out.File = gallery.MirrorFile{URL: file.url(""), Size: max(info.Size, 0), Validator: info.Validator}
	out.Modified = info.Modified
	return nil
}

// hasEarlierDate reports whether the mirror knows the date of an earlier build at a URL. A file with a new name has none:
// its name orders it, since a vendor may patch an old release after building the next.
func hasEarlierDate(m *gallery.Mirror, url string) bool {
	last := m.Status.Last
	sameName := parsePattern(m.URL).firstWildcard() < 0 || last != nil && parsePattern(last.File.URL).path() == parsePattern(url).path()
	return sameName && !m.Status.Modified.IsZero()
}

// checkNotLagging fails if a file is older than the build that it would replace.
func checkNotLagging(m *gallery.Mirror, offer Offer) error {
	if last := m.Status.Last; last != nil && offer.Checksum != "" && offer.Checksum == last.Checksum {
		return nil // the same build at a new URL
	}
	if offer.Modified.IsZero() || !hasEarlierDate(m, offer.File.URL) || !offer.Modified.Before(m.Status.Modified) {
		return nil
	}
	return fmt.Errorf("%s, of %s, is older than the last build, of %s; the server may lag behind; if the vendor has gone "+
		"back to it, delete the mirror and create it again", parsePattern(offer.File.URL),
		offer.Modified.Format(time.RFC3339), m.Status.Modified.UTC().Format(time.RFC3339))
}

// checkNotOlder fails if a pattern's match is lower than the one that was imported last. A server that lags behind
// would otherwise make an old build the latest version.
func checkNotOlder(m *gallery.Mirror, found string) error {
	if m.Status.Last == nil {
		return nil
	}
	names := func(p pattern) []string { return strings.Split(p.path()[1:], "/") }
	p := parsePattern(m.URL)
	last := parsePattern(m.Status.Last.File.URL)
	next := parsePattern(found)
	if p.origin != last.origin || len(p.segments) != len(last.segments) || !p.matches(0, names(last)...) ||
		p.compare(0, names(next), names(last)) >= 0 {
		return nil
	}
	return fmt.Errorf("the highest match, %s, is older than the last import, %s; if the vendor has withdrawn that, "+
		"delete the mirror and create it again", next, last)
}
