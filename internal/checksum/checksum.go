// Package checksum parses the checksums that users give for downloads.
package checksum

import (
	"encoding/hex"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"loggia/internal/lazyregexp"
)

// Sum is an algorithm name and a digest, both in lower case.
type Sum struct{ Algorithm, Hex string }

// Parse accepts "sha256:HEX" and "sha512:HEX" in either case.
func Parse(s string) (Sum, error) {
	algorithm, digits, _ := strings.Cut(strings.ToLower(s), ":")
	b, err := hex.DecodeString(digits)
	if err == nil && (algorithm == "sha256" && len(b) == 32 || algorithm == "sha512" && len(b) == 64) {
		return Sum{algorithm, digits}, nil
	}
	return Sum{}, fmt.Errorf("%.140q: must be sha256: and 64 hex digits, or sha512: and 128 hex digits", s)
}

// WithAlgorithm adds "sha256:" or "sha512:" to a bare digest of that length, and returns other text unchanged.
// Parse stays strict, because stored imports must be valid for older nodes.
func WithAlgorithm(s string) string {
	for _, prefix := range []string{"sha256:", "sha512:"} {
		if _, err := Parse(prefix + s); err == nil {
			return prefix + s
		}
	}
	return s
}

// MaxList is the size limit of a checksum list, in bytes.
const MaxList = 1 << 20

// ErrNotListed means that a list has no entry for a file.
var ErrNotListed = errors.New("the checksum list does not name")

var (
	gnuLine = lazyregexp.New(`^([0-9a-fA-F]{32,128})(?:[ \t]+\*?(.+))?$`)
	bsdLine = lazyregexp.New(`^([\w/-]+) ?\((.+)\) ?= ?([0-9a-fA-F]{32,128})$`)
	// heading names the algorithm of the GNU lines after it, as in the DIGESTS files of Flatcar and Gentoo.
	heading  = regexp.MustCompile(`(?i)^#+ *((?:sha|md|blake|whirlpool|rmd|ripemd)[\w/-]*)(?: (?:hash|digest|checksum)(?:e?s)?)?:?$`)
	unescape = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r")
	spelling = strings.NewReplacer("sha2-", "sha", "sha-", "sha", "sum", "")
	bySize   = map[int]string{64: "sha256", 128: "sha512"}
)

// List is a parsed checksum list.
type List struct {
	names []string         // in the order of the list; "" for a bare digest
	sums  map[string][]Sum // by name; the algorithm is empty if it is not supported
}

// ParseList reads UTF-8 text with GNU or BSD checksum lines or bare digests, and ignores all other lines. Of a
// PGP-signed list it reads only the signed text, without checking the signature. Errors quote nothing of the list.
func ParseList(list []byte) (List, error) {
	if len(list) > MaxList {
		return List{}, fmt.Errorf("the checksum list has more than %d bytes", MaxList)
	}

	text := strings.TrimPrefix(string(list), "\ufeff")
	if _, signed, ok := strings.Cut(text, "-----BEGIN PGP SIGNED MESSAGE-----"); ok {
		text, _, _ = strings.Cut(signed, "\n-----BEGIN PGP SIGNATURE-----")
	}

	out := List{sums: map[string][]Sum{}}
	section := ""
	for line := range strings.Lines(text) {
		line, escaped := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(line), "- "), `\`)
		var label, name, digits string
		if m := gnuLine().FindStringSubmatch(line); m != nil {
			label = section
			name = m[2]
			digits = m[1]
		} else if m := bsdLine().FindStringSubmatch(line); m != nil {
			label = m[1]
			name = m[2]
			digits = m[3]
		} else {
			if m := heading.FindStringSubmatch(line); m != nil {
				section = m[1]
			}
			continue
		}

		sum := Sum{bySize[len(digits)], strings.ToLower(digits)}
		if label != "" && spelling.Replace(strings.ToLower(label)) != sum.Algorithm {
			sum.Algorithm = "" // another algorithm with the same length, such as SHA3-256
		}

		if escaped {
			name = unescape.Replace(name)
		}
		if name != "" {
			name = path.Clean(name)
		}
		if out.sums[name] == nil {
			out.names = append(out.names, name)
		}
		out.sums[name] = append(out.sums[name], sum)
	}

	if len(out.names) == 0 {
		return List{}, errors.New("the checksum list has no lines such as `HEX  NAME` or `SHA256 (NAME) = HEX`")
	}
	return out, nil
}

// Names returns each file name of the list once. The name of a bare digest is "".
func (l List) Names() []string { return slices.Clone(l.names) }

// Find returns the SHA-512 of a file, or else its SHA-256. file is a name or a slash-separated path. It matches the
// longest entry that it ends with, or else the entries with its base name. A list about a single file matches whatever
// it calls that file. If nothing matches, the error wraps ErrNotListed.
func (l List) Find(file string) (Sum, error) {
	var sums []Sum
	base := path.Base(file)
	for rest, more := file, true; more && rest != "" && sums == nil; _, rest, more = strings.Cut(rest, "/") {
		sums = l.sums[rest]
	}
	if sums == nil {
		for _, name := range l.names {
			if len(l.names) == 1 || name != "" && path.Base(name) == base {
				sums = append(sums, l.sums[name]...)
			}
		}
	}
	if sums == nil {
		return Sum{}, fmt.Errorf("%w %.200q", ErrNotListed, base)
	}
	err := fmt.Errorf("the checksum of %.200q is neither SHA-256 nor SHA-512; use another list", base)
	for _, algorithm := range []string{"sha512", "sha256"} {
		found := slices.Compact(slices.DeleteFunc(slices.Clone(sums), func(s Sum) bool { return s.Algorithm != algorithm }))
		if len(found) == 1 {
			return found[0], nil
		}
		if len(found) > 1 { // unlabeled BLAKE2b looks like SHA-512, so SHA-256 may still be unambiguous
			err = fmt.Errorf("the checksum list has different %s checksums for %.200q", algorithm, base)
		}
	}
	return Sum{}, err
}
