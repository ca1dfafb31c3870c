package template

import (
	"encoding/base32"
	"encoding/base64"
	"encoding/binary"
	"math/bits"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"
)

func stringFunctions() map[string]function {
	return map[string]function{
		"string":               eager(1, 1, reads, func(_ scope, a []any) any { return toText(a[0]) }),
		"toLower":              transform(strings.ToLower),
		"toUpper":              transform(strings.ToUpper),
		"trim":                 transform(strings.TrimSpace),
		"base64":               transform(func(t string) string { return base64.StdEncoding.EncodeToString([]byte(t)) }),
		"uriComponent":         transform(func(t string) string { return strings.ReplaceAll(url.QueryEscape(t), "+", "%20") }),
		"uriComponentToString": decoder("percent-encoding", url.PathUnescape),
		"base64ToString":       decoder("base64", decodeBase64),
		"json":                 decoder("JSON", decodeJSON),
		"base64ToJson": decoder("JSON in base64", func(text string) (any, error) {
			text, err := decodeBase64(text)
			if err != nil {
				return nil, err
			}
			return decodeJSON(text)
		}),
		"dataUri":         transform(encodeDataURI),
		"dataUriToString": decoder("as a data URI", decodeDataURI),
		"startsWith":      affix(strings.HasPrefix),
		"endsWith":        affix(strings.HasSuffix),
		"uniqueString":    hashed(uniqueString),
		"guid":            hashed(guid),
		"format":          eager(1, many, reads, format),
		"replace":         eager(3, 3, reads, replace),
		"split":           eager(2, 2, reads, split),
		"join":            eager(2, 2, reads, join),
		"substring":       eager(2, 3, reads, substring),
		"padLeft":         eager(2, 3, reads, padLeft),
		"uri":             eager(2, 2, reads, resolveURI),
		"parseUri":        eager(1, 1, reads, parseURI),
		"buildUri":        eager(1, 1, reads, buildURI),
		"like":            eager(2, 2, reads, like),
	}
}

func transform(f func(string) string) function {
	return eager(1, 1, reads, func(s scope, a []any) any { return f(as[string](s, a[0])) })
}

func decoder[T any](encoding string, decode func(string) (T, error)) function {
	return eager(1, 1, reads, func(s scope, a []any) any {
		text := as[string](s, a[0])
		if strings.HasPrefix(encoding, "JSON") {
			s.charge(len(text) * parsedSizeFactor)
		}
		value, err := decode(text)
		if err != nil {
			s.fail("The string is not valid %s.", public(encoding))
		}
		return value
	})
}

func decodeBase64(text string) (string, error) {
	data, err := base64.StdEncoding.DecodeString(text)
	return strings.ToValidUTF8(string(data), "\ufffd"), err
}

func decodeJSON(text string) (_ any, err error) {
	defer catch(&err)
	return parseJSON(text), nil
}

func affix(has func(text, part string) bool) function {
	return eager(2, 2, reads, func(s scope, a []any) any {
		return has(strings.ToLower(as[string](s, a[0])), strings.ToLower(as[string](s, a[1])))
	})
}

// like matches a text against a pattern in which * stands for any characters. It ignores letter case.
func like(s scope, a []any) any {
	text := strings.ToUpper(as[string](s, a[0]))
	parts := strings.Split(strings.ToUpper(as[string](s, a[1])), "*")
	if len(parts) == 1 {
		return text == parts[0]
	}
	text, matches := strings.CutPrefix(text, parts[0])
	for i := 1; matches && i < len(parts)-1; i++ {
		_, text, matches = strings.Cut(text, parts[i])
	}
	return matches && strings.HasSuffix(text, parts[len(parts)-1])
}

func hashed(hash func(string) string) function {
	return eager(1, many, hashes, func(s scope, a []any) any { return hash(strings.Join(allAs[string](s, a), "-")) })
}

func replace(s scope, a []any) any {
	t := allAs[string](s, a)
	if t[1] == "" {
		s.fail("The string to replace is empty.")
	}
	s.checkSize(int64(strings.Count(t[0], t[1])) * int64(len(t[2])))
	return strings.ReplaceAll(t[0], t[1], t[2])
}

func split(s scope, a []any) any {
	text := as[string](s, a[0])
	delimiters := allAs[string](s, wrapInArray(a[1]))
	s.charge(len(text) * (len(delimiters) + len(strings.Join(delimiters, ""))/elementCost))
	parts := []any{}
	start := 0
	for i := 0; i < len(text); i++ {
		if n := slices.IndexFunc(delimiters, func(d string) bool { return d != "" && strings.HasPrefix(text[i:], d) }); n >= 0 {
			parts = append(parts, text[start:i])
			start = i + len(delimiters[n])
			i = start - 1
			s.checkSize(int64(len(parts)) * elementCost)
		}
	}
	return append(parts, text[start:])
}

func join(s scope, a []any) any {
	parts := as[[]any](s, a[0])
	separator := as[string](s, a[1])
	s.checkSize(int64(len(parts)) * int64(len(separator)))
	return strings.Join(mapSlice(parts, toText), separator)
}

func substring(s scope, a []any) any {
	text := []rune(as[string](s, a[0]))
	start := as[int64](s, a[1])
	count := int64(len(text)) - start
	if len(a) == 3 {
		count = as[int64](s, a[2])
	}
	if start < 0 || count < 0 || count > int64(len(text))-start {
		s.fail("Index %d and length %d are outside the string.", start, count)
	}
	return string(text[start : start+count])
}

func padLeft(s scope, a []any) any {
	width := as[int64](s, a[1])
	fill := " "
	if len(a) == 3 {
		fill = as[string](s, a[2])
	}
	if width < 0 || utf8.RuneCountInString(fill) != 1 {
		s.fail("The width must not be negative, and the padding must be one character.")
	}
	s.checkSize(width)
	text := toText(a[0])
	return strings.Repeat(fill, max(int(width)-utf8.RuneCountInString(text), 0)) + text
}

func resolveURI(s scope, a []any) any {
	resolved, err := url.Parse(as[string](s, a[0]))
	if err == nil {
		resolved, err = resolved.Parse(as[string](s, a[1]))
	}
	if err != nil || !resolved.IsAbs() {
		s.fail("Expected an absolute URI and a relative one.")
	}
	return resolved.String()
}

// Both hashes give the same results as on Azure, because resource names depend on them.

var guidNamespace = uuid.MustParse("11fb06fb-712d-4ddd-98c7-e71bbd588830")

func guid(text string) string { return uuid.NewSHA1(guidNamespace, []byte(text)).String() }

// uniqueString is a two-lane variant of MurmurHash3's x86 128-bit hash, in base32.
func uniqueString(text string) string {
	const c1, c2 = 0x239b961b, 0xab0e9789
	var low, high uint32
	for rest := text; rest != ""; {
		var block [8]byte
		n := copy(block[:], rest)
		rest = rest[n:]
		low ^= bits.RotateLeft32(binary.LittleEndian.Uint32(block[:4])*c1, 15) * c2
		if n == len(block) {
			low = (bits.RotateLeft32(low, 19)+high)*5 + 0x561ccd1b
		}
		high ^= bits.RotateLeft32(binary.LittleEndian.Uint32(block[4:])*c2, 17) * c1
		if n == len(block) {
			high = (bits.RotateLeft32(high, 13)+low)*5 + 0x0bcaa747
		}
	}
	low, high = low^uint32(len(text)), high^uint32(len(text))
	low, high = avalanche(low+high), avalanche(low+2*high)
	sum := binary.BigEndian.AppendUint64(nil, uint64(low+2*high)<<32|uint64(low+high))
	return strings.ToLower(base32.StdEncoding.EncodeToString(sum)[:13])
}

func avalanche(h uint32) uint32 {
	h = (h ^ h>>16) * 0x85ebca6b
	h = (h ^ h>>13) * 0xc2b2ae35
	return h ^ h>>16
}
