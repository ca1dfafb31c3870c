package azure

import (
	"context"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

func (nothing) Activity(context.Context, v1.ActivityQuery) (v1.ActivityPage, error) {
	return v1.ActivityPage{}, gallery.ErrForbidden
}

const azActivityFilter = "eventTimestamp ge 2026-11-22T17:45:58.5 and eventTimestamp le '2026-11-23T01:00:00+01:00' " +
	"and resourceGroupName eq 'rg' and caller eq 'o''neil'"

func TestActivityFilter(t *testing.T) {
	q, err := parseActivityFilter(azActivityFilter, "s")
	if err != nil || q.Scope != "/subscriptions/s/resourceGroups/rg" || q.Caller != "o'neil" ||
		!q.Since.Equal(time.Date(2026, 11, 22, 17, 45, 58, 5e8, time.UTC)) || q.Until.UTC().Hour() != 0 {
		t.Errorf("got %+v, %v", q, err)
	}
	for _, bad := range []string{"eventTimestamp ge soon", "caller eq 'a", "caller eq 'a' or status eq 'b'", "colour eq 'red'",
		"caller eq 'a' and", "resourceUri eq '/subscriptions/other'"} {
		if _, err := parseActivityFilter(bad, "s"); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func FuzzActivityFilter(f *testing.F) {
	f.Add(azActivityFilter)
	f.Fuzz(func(t *testing.T, text string) {
		if q, err := parseActivityFilter(text, "s"); err == nil && !gallery.InScope("/subscriptions/s", q.Scope) {
			t.Errorf("the filter leaves the subscription: %q", q.Scope)
		}
	})
}
