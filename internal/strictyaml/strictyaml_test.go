package strictyaml

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

type Common struct {
	Name string `yaml:"name"`
}

type sample struct {
	Common   `yaml:",inline"`
	Count    int               `yaml:"count"`
	On       *bool             `yaml:"on"`
	MaxStale time.Duration     `yaml:"maxStale"`
	Address  *netip.Addr       `yaml:"address"`
	Tags     map[string]string `yaml:"tags"`
	Items    []sample          `yaml:"items"`
	Only     []string          `yaml:"only,nullempty"`
	Ratio    float64           `yaml:"ratio"`
}

func TestDecode(t *testing.T) {
	const text = `name: 1.10
count:
tags: {1.10: 010, no: no, day: 2026-01-01, empty: }
items:
- &a {name: a, on: true, maxStale: 2d}
- {name: b, <<: *a}
`
	want := sample{Common: Common{"1.10"}, Count: 7,
		Tags: map[string]string{"1.10": "010", "no": "no", "day": "2026-01-01", "empty": ""},
		Items: []sample{{Common: Common{"a"}, On: new(true), MaxStale: 48 * time.Hour},
			{Common: Common{"b"}, On: new(true), MaxStale: 48 * time.Hour}}}
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	utf16 := "\xff\xfe" + strings.Join(strings.Split(windows, ""), "\x00") + "\x00"
	for _, form := range []string{text, "\ufeff" + windows, utf16, "---\n" + text + "...\n", text + "---\n"} {
		got := sample{Count: 7}
		if _, err := Decode("f", []byte(form), &got); err != nil || !cmp.Equal(got, want) {
			t.Errorf("%q: %v\n%s", form, err, cmp.Diff(want, got))
		}
	}
}

func TestErrors(t *testing.T) {
	bomb := "items:\n- &a0 {name: x}\n"
	for i := range 30 {
		bomb += fmt.Sprintf("- &a%d {<<: [*a%d, *a%[2]d, *a%[2]d]}\n", i+1, i)
	}
	for text, want := range map[string]string{
		"name: a\nmax_stale: 1s":     `f:2: unknown key "max_stale"; did you mean "maxStale"?`,
		"tags:\n  a: 1\n  a: 2":      `f:3: tags: duplicate key "a"; merge it with the one on line 2`,
		"items: [{count: 1.5}]":      `f:1: items[0].count: "1.5": must be a whole number`,
		"on: maybe":                  "must be true or false",
		"address: here":              "f:1: address: ParseAddr",
		"tags: {\"\\e\": [a]}":       `tags."\x1b": must be a single value`,
		"name: {{ x }}":              "must be a single value",
		"name: !env X":               "YAML tags",
		"- a":                        `must consist of "key: value" entries`,
		"name: a\n---\nname: b":      "f:2: contains more than one document",
		"name: a\n---\n---\nname: b": "f:3: contains more than one document",
		"count: '010'":               "must be a whole number",
		"tags:\n\ta: b":              "line 2 is indented with a tab",
		"&a {items: [*a]}":           "too large",
		"&a {<<: *a}":                "too large",
		bomb:                         "too large",
		strings.Repeat("#", 4<<20+1): "f: larger than",
	} {
		if _, err := Decode("f", []byte(text), new(sample)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: got %v, want %s", text, err, want)
		}
	}
}

func TestPosition(t *testing.T) {
	root, err := Decode("f", []byte("name: a\nitems:\n- name: b\n- name: c\n  count: 2\n"), new(sample))
	if err != nil {
		t.Fatal(err)
	}
	item := root.At("items", 1)
	got := errors.Join(item.At("count").Errorf("odd"), item.At("on").Errorf("required"), root.At("tags").Errorf("none"))
	if want := "f:5: items[1].count: odd\nf:4: items[1].on: required\nf: tags: none"; got.Error() != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestPositionInLargeMapping(t *testing.T) {
	text := "tags:\n"
	for i := range 2 * maxScannedKeys {
		text += fmt.Sprintf("  k%d: v\n", i)
	}
	root, err := Decode("f", []byte(text), new(sample))
	if err != nil || len(root.decoded.keys) != 1 {
		t.Fatalf("no index: %v", err)
	}
	if found, missing := root.At("tags", "k40").Line(), root.At("tags", "x").Line(); found != 42 || missing != 1 {
		t.Errorf("got lines %d and %d", found, missing)
	}
}

func TestLeadingZeros(t *testing.T) {
	for _, c := range []struct {
		text   string
		want   int
		warned bool
	}{{"010", 10, true}, {"-0017", -17, true}, {"0_100", 100, true}, {"!!int 010", 10, true}, {"007", 7, false},
		{"019", 19, false}, {"0", 0, false}, {"100", 100, false}, {"0o10", 8, false}, {"0x10", 16, false}} {
		for _, decode := range []func(string, []byte, any) (Position, error){Decode, DecodeLenient} {
			var got sample
			root, err := decode("f", []byte("count: &n "+c.text+"\nratio: *n\nname: *n"), &got)
			if err != nil || got.Count != c.want || got.Ratio != float64(c.want) || !strings.HasSuffix(c.text, got.Name) {
				t.Errorf("%s: got %+v, %v", c.text, got, err)
			}
			if warnings := fmt.Sprint(root.Warnings()); strings.Contains(warnings, "f:1: count: ") != c.warned {
				t.Errorf("%s: warnings: %s", c.text, warnings)
			}
		}
	}
}

func TestNullList(t *testing.T) {
	for text, isNil := range map[string]bool{"name: a": true, "only:\n# - a": false, "only: ~": false, "<<: {only: }": false} {
		var got sample
		if _, err := Decode("f", []byte(text+"\nitems:"), &got); err != nil || (got.Only == nil) != isNil || got.Items != nil {
			t.Errorf("%q: got %#v, %v", text, got, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add("items: &a [{<<: *a}]")
	f.Add("{name: 1.10, count: 3, maxStale: 30d, tags: {a: b}}")
	f.Fuzz(func(t *testing.T, text string) {
		root, err := Decode("f", []byte(text), new(sample))
		if located := new(Error); err != nil && !errors.As(err, &located) {
			t.Errorf("%q: error without a file: %v", text, err)
		}
		root.At("items", 0, "name").Line()
	})
}
