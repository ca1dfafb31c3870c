// Package printable formats values for people, and makes untrusted text safe to show in a terminal or an error message.
package printable

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// isControl reports whether r can move the cursor, start an escape sequence or reorder the text around it.
func isControl(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Line replaces control characters and invalid UTF-8 with Go escapes such as \n and \x1b.
func Line(s string) string {
	var out strings.Builder
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if isControl(r) || r == utf8.RuneError && size == 1 {
			out.WriteString(strings.Trim(strconv.QuoteToASCII(s[:size]), `"`))
		} else {
			out.WriteString(s[:size])
		}
		s = s[size:]
	}
	return out.String()
}

// JSON escapes the control characters that encoding/json leaves in its output. The decoded value does not change.
func JSON(encoded []byte) []byte {
	out := make([]byte, 0, len(encoded))
	for _, r := range string(encoded) {
		if r > ' ' && isControl(r) || r == 0xfffe || r == 0xffff { // YAML parsers also reject the last two
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	return out
}

// The limits of Shorten, in bytes.
const (
	MaxMessage = 4096
	maxWord    = 512 // fits a resource id
)

// Shorten bounds a message that may quote user input. It cuts the middle out of overlong words, and then out of the whole
// message if that is still too long, so that the explanation around the input survives.
func Shorten(message string) string {
	if len(message) <= maxWord {
		return message
	}
	var out strings.Builder
	for word := range strings.SplitAfterSeq(message, " ") {
		out.WriteString(cutMiddle(word, maxWord))
	}
	return cutMiddle(out.String(), MaxMessage)
}

func cutMiddle(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	head, tail := strings.ToValidUTF8(s[:limit/8], ""), strings.ToValidUTF8(s[len(s)-limit/8:], "")
	return fmt.Sprintf("%s[%d bytes omitted]%s", head, len(s)-len(head)-len(tail), tail)
}

const maxListed = 5

// List joins names for a message, such as "a, b, c, d, e and 2 more".
func List[T ~string](names []T) string {
	var shown []string
	for _, name := range names[:min(len(names), maxListed)] {
		shown = append(shown, string(name))
	}
	if len(names) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), len(names)-maxListed)
	}
	return strings.Join(shown, ", ")
}
