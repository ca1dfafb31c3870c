package mirror

import (
	"slices"
	"strings"
	"testing"
)

func TestNaturalOrder(t *testing.T) {
	sorted := []string{"", "3.9.1", "3.10~1", "3.10.dev1", "3.10a1", "3.10_Beta", "3.10b2", "3.10-beta3", "3.10-pre", "3.10rc1",
		"3.10-rc1-x64", "3.10_RC2", "3.10-rc10", "3.10", "3.10-RELEASE", "3.10-device", "3.10-src", "3.10-x64", "3.10.0", "3.010.1",
		"3.10.1", "3.10a", "9", "10", "99999999999999999999998", "99999999999999999999999", "test"}
	for i, a := range sorted {
		for j, b := range sorted {
			if got := compareNatural(a, b); got < 0 != (i < j) || got == 0 != (i == j) {
				t.Errorf("%q against %q: %d", a, b, got)
			}
		}
	}
}

func TestMatchSegment(t *testing.T) {
	for _, c := range []struct {
		segment, name string
		want          bool
	}{
		{"a-*.img", "a-1.2.img", true}, {"a-*.img", "a-1.img.sig", false}, {"a*a", "a", false}, {"*-*-x", "1-2-3-x", true},
		{"a%2A", "ab", false}, {"a%2A", "a*", true}, {"a%20*", "a b", true}, {"*", "..", false}, {"*", "a/b", false},
		{"*", `..\a`, false}, {"*", "", false}, {"*", strings.Repeat("a", maxName+1), false},
	} {
		if got := matchSegment(c.segment, c.name); got != c.want {
			t.Errorf("%q against %q: %v", c.name, c.segment, got)
		}
	}
}

const indexPage = `<a href="?C=N;O=D">Name</a> <a href="/pub/">Parent</a> <A HREF='9/'>9</A> <a class="x" href=./10/>10</a>
<a href="/other/releases/11/">11</a> <a href="https://elsewhere.example/news/99">news</a> <a href="a%20b&amp;c">x</a>
<a href="mailto:99@example.org">mail</a> <a href="9/">again</a>`

func TestIndexNames(t *testing.T) {
	if got, want := indexNames([]byte(indexPage), "/pub/releases/"), []string{"10", "11", "9", "a b&c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzNaturalOrder(f *testing.F) {
	f.Add("3.10-rc1", "3.10b2", "3.010~")
	f.Fuzz(func(t *testing.T, a, b, c string) {
		if compareNatural(a, b) != -compareNatural(b, a) || compareNatural(a, b) == 0 && a != b {
			t.Errorf("%q and %q have no order", a, b)
		}
		if compareNatural(a, b) < 0 && compareNatural(b, c) < 0 && compareNatural(a, c) >= 0 {
			t.Errorf("%q, %q and %q form a cycle", a, b, c)
		}
	})
}

// Whatever an index says, a match stays in its directory on the same origin.
func FuzzIndex(f *testing.F) {
	f.Add([]byte(indexPage), "*")
	f.Add([]byte(`<a href="%2e%2e/"><a href="a%3Fb%23c*"><a href="a%2Fb">`), "*")
	f.Fuzz(func(t *testing.T, page []byte, segment string) {
		p := pattern{origin: "https://images.example", segments: []string{"releases", segment}}
		for _, name := range indexNames(page, "/releases/") {
			if !p.matches(1, name) {
				continue
			}
			got := parsePattern(p.with(1, name).url(""))
			if got.origin != p.origin || len(got.segments) != 2 || got.query != "" || got.firstWildcard() >= 0 || name == ".." {
				t.Errorf("%q leads to %s", name, got.url(""))
			}
		}
	})
}
