package failuretext

import (
	"strings"
	"testing"
)

func TestRecordedCause(t *testing.T) {
	for message, want := range map[string]string{
		"":                                  "",
		"no node serves store west/main":    "no node serves store west/main",
		"paused since 2030-01-02T15:04:05Z": "paused since 2030-01-02T15:04:05Z",
		Join("store is full", "/srv/west"):  "store is full",

		"no node serves it: the store is not mounted: /srv/west does not hold the data": "no node serves it: the store is not mounted",
		`store is unavailable: Get "https://s3.example.org/b/k": EOF`:                   "store is unavailable",
		"store is unavailable: dial tcp s3:9000: connection refused":                    "store is unavailable",
		"store denied access: not allowed on arn:aws:s3:::bucket":                       "store denied access",
		"the key is unavailable: vault transit/decrypt/k: status 403":                   "the key is unavailable",
		"/etc/key holds no key": "an operator can see the cause with loggia doctor",
	} {
		if got := RecordedCause(message); got != want {
			t.Errorf("%q: got %q, want %q", message, got, want)
		}
	}
}

// FuzzCause checks that no details survive, wherever a message is truncated.
func FuzzCause(f *testing.F) {
	for _, details := range []string{"/srv/west", "[::1]:9000", "a]b", "a[b", "][", Join("inner", "x")} {
		f.Add(details, 5)
	}
	f.Fuzz(func(t *testing.T, details string, cut int) {
		message := Join("cause", details)
		if got := Cause("before " + message + " after"); got != "before cause after" {
			t.Errorf("%q: got %q", message, got)
		}
		if got := Cause(message[:min(len(message), max(cut, 0))]); !strings.HasPrefix("cause"+opening, got) {
			t.Errorf("%q, cut at %d: got %q", message, cut, got)
		}
		RecordedCause(details)
	})
}
