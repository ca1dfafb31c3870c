package input

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"loggia/gallery"
)

// contested is a resource that simulates a concurrent writer: it gains a tag after each of the first reads.
type contested struct {
	tags           map[string]string
	etag, overtake int
}

func (r *contested) read() (map[string]string, string, error) {
	tags, etag := maps.Clone(r.tags), fmt.Sprint(r.etag)
	if r.etag < r.overtake {
		r.tags["other"] = "writer"
		r.etag++
	}
	return tags, etag, nil
}

func (r *contested) write(tags *map[string]string, ifMatch string) error {
	if ifMatch != "" && ifMatch != fmt.Sprint(r.etag) {
		return gallery.ErrPrecondition
	}
	if tags != nil {
		r.tags = *tags
	}
	return nil
}

func TestTagChangeWrite(t *testing.T) {
	add := map[string]string{"team": "db"}
	for name, x := range map[string]struct {
		edit     TagChange
		ifMatch  string
		overtake int
		want     string
		err      error
	}{
		"nothing":            {want: "map[Team:web old:1]"},
		"add and remove":     {edit: TagChange{Add: add, Remove: []string{"OLD", "absent"}}, want: "map[team:db]"},
		"remove all":         {edit: TagChange{Remove: []string{"old", "team"}}, want: "map[]"},
		"replace, then add":  {edit: TagChange{Replace: &map[string]string{"a": "b"}, Add: add}, want: "map[a:b team:db]"},
		"concurrent writer":  {edit: TagChange{Add: add}, overtake: 2, want: "map[old:1 other:writer team:db]"},
		"user's etag":        {edit: TagChange{Add: add}, ifMatch: "0", overtake: 1, want: "map[Team:web old:1 other:writer]", err: gallery.ErrPrecondition},
		"endless contention": {edit: TagChange{Add: add}, overtake: 1000, want: "map[Team:web old:1 other:writer]", err: gallery.ErrPrecondition},
	} {
		r := &contested{tags: map[string]string{"Team": "web", "old": "1"}, overtake: x.overtake}
		if err := x.edit.Write(x.ifMatch, r.read, r.write); !errors.Is(err, x.err) || fmt.Sprint(r.tags) != x.want {
			t.Errorf("%s: got %v, %v; want %s, %v", name, r.tags, err, x.want, x.err)
		}
	}
}

func TestRemovedKeyMayHaveACommaOrAQuote(t *testing.T) {
	tags := map[string]string{"a": "", "b": "", "a,b": "", `19"`: ""}
	for value, want := range map[string]string{
		"A,b":   `map[19": a: b:]`,
		`"a,b"`: `map[19": a: b:]`,
		"b,a":   `map[19": a,b:]`,
		`19"`:   "map[a: a,b: b:]",
	} {
		if got := fmt.Sprint(TagChange{Remove: []string{value}}.Apply(tags)); got != want {
			t.Errorf("without %s: got %s, want %s", value, got, want)
		}
	}
}
