package printable

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestLine(t *testing.T) {
	for in, want := range map[string]string{
		`Größe 日本 "C:\x"`:      `Größe 日本 "C:\x"`,
		"a\x1b[2J\r\n\tb":      `a\x1b[2J\r\n\tb`,
		"\u009b\u202e\x7f\xff": `\u009b\u202e\x7f\xff`,
	} {
		if got := Line(in); got != want {
			t.Errorf("Line(%q) = %q, want %q", in, got, want)
		}
	}
}

func TestShortenKeepsTheExplanation(t *testing.T) {
	for _, key := range []string{strings.Repeat("é", 250_000), strings.Repeat("k ", 250_000)} {
		got := Shorten("unknown field " + key + " in the body")
		if len(got) > MaxMessage || !utf8.ValidString(got) || !strings.HasPrefix(got, "unknown field") || !strings.HasSuffix(got, "in the body") {
			t.Errorf("got %d bytes: %.200s", len(got), got)
		}
	}
}

func FuzzEscaping(f *testing.F) {
	f.Add("a\x1b]0;title\a\u009b\u2066\uffff\\\x7f")
	f.Fuzz(func(t *testing.T, s string) {
		if got := Line(s); strings.ContainsFunc(got, isControl) || !utf8.ValidString(got) {
			t.Errorf("Line(%q) = %q", s, got)
		}
		s = strings.ToValidUTF8(s, "")
		encoded, _ := json.Marshal(s)
		encoded = JSON(encoded)
		var decoded string
		if err := json.Unmarshal(encoded, &decoded); err != nil || decoded != s || strings.ContainsFunc(string(encoded), isControl) {
			t.Errorf("%q became %q: %v", s, encoded, err)
		}
	})
}
