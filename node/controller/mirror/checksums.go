package mirror

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strings"

	"loggia/internal/checksum"
	"loggia/internal/textinput"
)

// maxList is the size limit of a checksum list in bytes.
const maxList = 1 << 20

var (
	gnuLine  = regexp.MustCompile(`^([0-9a-fA-F]{32,128})(?:[ \t]+\*?(.+))?$`)
	bsdLine  = regexp.MustCompile(`^([\w/-]+) ?\((.+)\) ?= ?([0-9a-fA-F]{32,128})$`)
	unescape = strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\r`, "\r")
	bySize   = map[int]string{64: "sha256", 128: "sha512"}
)

type listEntry struct {
	name string
	sum  checksum.Sum // the algorithm is empty if it is not supported
}

// findChecksum returns the checksum of a file from a list of GNU or BSD checksum lines. SHA-512 is preferred to SHA-256.
// Of a PGP-signed list it reads only the signed text, and does not check the signature. A list may also consist of one
// bare digest. Errors quote nothing of the list.
func findChecksum(list []byte, file string) (checksum.Sum, error) {
	if len(list) > maxList {
		return checksum.Sum{}, fmt.Errorf("the checksum list has more than %d bytes", maxList)
	}
	entries := parseList(string(textinput.Normalize(list)))
	if len(entries) == 0 {
		return checksum.Sum{}, errors.New("the checksum list has no lines such as `HEX  NAME` or `SHA256 (NAME) = HEX`")
	}
	for _, matches := range []func(name string) bool{
		func(name string) bool { return path.Clean(name) == file },
		func(name string) bool { return path.Base(name) == file || name == "" && len(entries) == 1 },
	} {
		found := map[string]checksum.Sum{}
		for _, e := range entries {
			if !matches(e.name) {
				continue
			}
			if other, ok := found[e.sum.Algorithm]; ok && other != e.sum && e.sum.Algorithm != "" {
				return checksum.Sum{}, fmt.Errorf("the checksum list has different %s checksums for %.200q", other.Algorithm, file)
			}
			found[e.sum.Algorithm] = e.sum
		}
		for _, algorithm := range []string{"sha512", "sha256"} {
			if sum, ok := found[algorithm]; ok {
				return sum, nil
			}
		}
		if len(found) > 0 {
			return checksum.Sum{}, fmt.Errorf("the checksum of %.200q is neither SHA-256 nor SHA-512; use another list", file)
		}
	}
	return checksum.Sum{}, fmt.Errorf("the checksum list does not name %.200q; check both URLs", file)
}

func parseList(text string) (entries []listEntry) {
	if _, signed, ok := strings.Cut(text, "-----BEGIN PGP SIGNED MESSAGE-----"); ok {
		text, _, _ = strings.Cut(signed, "\n-----BEGIN PGP SIGNATURE-----")
	}
	for line := range strings.Lines(text) {
		line, escaped := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(line), "- "), `\`)
		var e listEntry
		if m := gnuLine.FindStringSubmatch(line); m != nil {
			e = listEntry{m[2], checksum.Sum{Algorithm: bySize[len(m[1])], Hex: strings.ToLower(m[1])}}
		} else if m := bsdLine.FindStringSubmatch(line); m != nil {
			e = listEntry{m[2], checksum.Sum{Algorithm: bySize[len(m[3])], Hex: strings.ToLower(m[3])}}
			if strings.NewReplacer("sha2-", "sha", "sha-", "sha").Replace(strings.ToLower(m[1])) != e.sum.Algorithm {
				e.sum.Algorithm = "" // another algorithm with the same length, such as SHA3-256
			}
		} else {
			continue
		}
		if escaped {
			e.name = unescape.Replace(e.name)
		}
		entries = append(entries, e)
	}
	return entries
}
