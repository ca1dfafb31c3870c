package chunks

import (
	"errors"
	"net/url"
	"reflect"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/gallery"
)

func FuzzParseTreePart(f *testing.F) {
	for text, want := range map[string]TreePart{"": {}, "outlineAbove=7": {OutlineAbove: 7}, "spans=3,0": {Spans: []int64{3, 0}}} {
		query, _ := url.ParseQuery(text)
		if got, err := parseTreePart(query); err != nil || !reflect.DeepEqual(got, want) {
			f.Errorf("%q gives %v, %v", text, got, err)
		}
		f.Add(text)
	}
	for _, text := range []string{"outlineAbove=", "outlineAbove=0", "spans=", "spans=1,,2", "spans=-1", "spans=1&outlineAbove=1",
		"spans=1" + strings.Repeat(",1", v1.MaxTreeSpans)} {
		query, _ := url.ParseQuery(text)
		if _, err := parseTreePart(query); !errors.Is(err, gallery.ErrInvalid) {
			f.Errorf("%q gives %v", text, err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		query, _ := url.ParseQuery(text)
		part, _ := parseTreePart(query)
		if len(part.Spans) > v1.MaxTreeSpans || part.OutlineAbove != 0 && part.Spans != nil {
			t.Errorf("%q gives %v", text, part)
		}
	})
}
