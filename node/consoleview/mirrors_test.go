package consoleview

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
)

func TestWhoSeesAFailingMirror(t *testing.T) {
	c, views, image := newViews(t)
	m, err := c.Mirrors.PutMirror(c.Operator, gallery.Mirror{Image: image.Ref, Interval: time.Hour, Location: "north",
		URL: "https://images.example/d.img?sig=SECRET", Checksums: "https://images.example/SUMS?sig=SECRET"}, false, resource.Condition{})
	c.Must(m, err)
	c.Apply(&command.MirrorReport{Image: image.Ref, ETag: m.ETag, Error: "no list"})
	c.Apply(&command.ExpiryHold{Reason: gallery.HoldOperator, Detail: "test"})
	for name, test := range map[string]struct {
		ctx            context.Context
		problem, query bool
	}{
		"contributor":  {c.As("", "Contributor", image.Scope()), true, true},
		"reader":       {c.As("", "Reader", image.Scope()), true, false},
		"other tenant": {c.As("other", "Owner", c.AddTenant("other").Scope()), false, false},
	} {
		got, _ := views.Attention(test.ctx, console.Query{})
		if (got.FailingMirrors.Total == 1) != test.problem || strings.Contains(got.MirrorsWaiting, "expiry resume") != test.problem {
			t.Errorf("%s: %+v, %q", name, got.FailingMirrors, got.MirrorsWaiting)
		}
		page, _ := views.Versions(test.ctx, console.Query{Subscription: image.Ref.Subscription,
			Gallery: string(image.Ref.Gallery), Image: string(image.Ref.Image)})
		if strings.Contains(page.MirrorProblem, "no list") != test.problem {
			t.Errorf("%s: the image's page has %q", name, page.MirrorProblem)
		}
		all, _ := c.Mirrors.Mirrors(test.ctx)
		if text := fmt.Sprint(all); (len(all) == 1) != test.problem || strings.Contains(text, "SECRET") != test.query {
			t.Errorf("%s: %s", name, text)
		}
	}
}
