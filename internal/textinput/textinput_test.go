package textinput

import (
	"bytes"
	"testing"
	"time"
)

func TestNormalize(t *testing.T) {
	for _, in := range []string{"a\nb", "\ufeffa\r\n\ufeffb", "a\rb", "\xff\xfea\x00\r\x00\n\x00b\x00", "\xfe\xff\x00a\x00\n\x00b"} {
		if got := string(Normalize([]byte(in))); got != "a\nb" {
			t.Errorf("Normalize(%q) = %q", in, got)
		}
	}
}

func TestParseDuration(t *testing.T) {
	const day = 24 * time.Hour
	for in, want := range map[string]time.Duration{"0": 0, "30d": 30 * day, "1.5d": 36 * time.Hour, "2w": 14 * day,
		"1d 12h": 36 * time.Hour, "100 ms\r\n": 100 * time.Millisecond} {
		if got, err := ParseDuration(in); err != nil || got != want {
			t.Errorf("ParseDuration(%q) = %v, %v, want %v", in, got, err, want)
		}
	}
	for _, in := range []string{"", "30", "d", "1d2", "1M", "1,5d", "1 5d", "-1d", "999999d"} {
		if got, err := ParseDuration(in); err == nil {
			t.Errorf("ParseDuration(%q) = %v, want an error", in, got)
		}
	}
}

func FuzzParseDuration(f *testing.F) {
	f.Add("15250w1d23h")
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := ParseDuration(text); err == nil && d < 0 && Trim(text)[0] != '-' {
			t.Errorf("%q overflows to %v", text, d)
		}
	})
}

func FuzzNormalize(f *testing.F) {
	f.Add([]byte("\xff\xfea\x00\r"))
	f.Fuzz(func(t *testing.T, in []byte) {
		if out := Normalize(in); bytes.ContainsRune(out, '\r') || bytes.HasPrefix(out, []byte(byteOrderMark)) {
			t.Errorf("Normalize(%q) = %q", in, out)
		}
	})
}

func TestFormatDuration(t *testing.T) {
	for _, text := range []string{"0s", "250ms", "59s", "1m", "1m30s", "1h", "1h1s", "1d12h", "90d", "36500d", "1d1ns", "-5s"} {
		if d, err := ParseDuration(text); err != nil || FormatDuration(d) != text {
			t.Errorf("%s is formatted as %s (%v)", text, FormatDuration(d), err)
		}
	}
}

func TestDecode(t *testing.T) {
	for _, c := range []struct{ name, in, want string }{
		{"empty", "", ""},
		{"little-endian", "\xff\xfea\x00\x3d\xd8\x00\xde", "a\U0001f600"},
		{"big-endian", "\xfe\xff\x00a\xd8\x3d\xde\x00", "a\U0001f600"},
		{"only a mark", "\xff\xfe", ""},
		{"half a surrogate pair", "\xff\xfe\x3d\xd8a\x00", "\ufffda"},
		{"truncated", "\xff\xfea\x00b", "a\ufffd"},
		{"UTF-8 with a mark", "\ufeffa", "a"},
		{"Latin-1", "caf\xe9", "caf\xe9"},
	} {
		if got := string(Decode([]byte(c.in))); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
