package lookup

import (
	"errors"
	"testing"

	"loggia/gallery"
)

func TestNearest(t *testing.T) {
	candidates := []string{"prod", "dev", "qa", "staging", "debian12", "@agent", "@a"}
	for name, want := range map[string]string{
		"prdo": "prod", "PRDO": "prod", "pro": "prod", "stagign": "staging", "satgng": "", "debain12": "debian12",
		"agent": "@agent", "a": "@a", "@prod": "prod",
		"prod": "", "Prod": "", "debian13": "", "prod2": "", "db": "", "test": "", "": "",
	} {
		if got := Nearest(name, candidates); got != want {
			t.Errorf("Nearest(%q) = %q, want %q", name, got, want)
		}
	}
}

func TestOnly(t *testing.T) {
	items := [][2]string{{"1", "ci"}, {"2", "twin"}, {"3", "Twin"}, {"4", ""}, {"5", "1"}}
	for name, want := range map[string]struct {
		id  string
		err error
	}{"CI": {id: "1"}, "1": {id: "1"}, "twin": {err: gallery.ErrConflict}, "": {err: gallery.ErrNotFound}, "x": {err: gallery.ErrNotFound}} {
		id, err := only("token", name, "list", items, func(item [2]string) (string, string) { return item[0], item[1] })
		if id != want.id || !errors.Is(err, want.err) {
			t.Errorf("%q: got %q, %v; want %v", name, id, err, want)
		}
	}
}
