package strictyaml

import (
	"reflect"
	"testing"
	"time"
	"unicode/utf8"
)

func TestEncode(t *testing.T) {
	got, err := Encode(sample{Common: Common{"1.10"}, On: new(false), MaxStale: 36 * time.Hour,
		Tags: map[string]string{"b": "two\nlines\n", "a": "\x1b"}, Items: []sample{{Count: 1}, {}}})
	const want = `name: "1.10"
"on": false
maxStale: 1d12h
tags:
  a: "\e"
  b: |
    two
    lines
items:
  - count: 1
  - {}
`
	if string(got) != want || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func FuzzEncode(f *testing.F) {
	for _, text := range []string{"", "<<", "null", "~", " a\nb", "a\r\n", "a\n\n", "a \n\tb", "a\n\ufeffb", "- a", "a: b #c", "---\na"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) || len(text) > 1<<16 {
			return
		}
		type texts struct {
			Map  map[string]string `yaml:"map"`
			List []string          `yaml:"list"`
		}
		in, out := texts{map[string]string{text: text}, []string{text}}, texts{}
		encoded, err := Encode(in)
		if err == nil {
			_, err = Decode("f", encoded, &out)
		}
		if err != nil || !reflect.DeepEqual(in, out) {
			t.Errorf("%q became %q through %s: %v", text, out, encoded, err)
		}
	})
}
