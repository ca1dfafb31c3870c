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
	for _, form := range []string{text, "\ufeff" + windows, utf16, "---\n" + text + "...\n"} {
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
