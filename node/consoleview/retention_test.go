package consoleview

import (
	"context"
	"strings"
	"testing"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/status"
	"loggia/testing/harness/memservice"
)

type southOffline struct{ status.Metadata }

func (southOffline) Members(context.Context) ([]v1.Member, error) {
	return []v1.Member{{Region: "south", Alive: "dead"}}, nil
}

func TestVersionsSayWhyRetentionIsBlocked(t *testing.T) {
	c, views, image := newViews(t)
	views.Board = status.New(status.Options{Transfers: &status.Transfers{Own: status.NewRegistry(steady.System{}), Clock: steady.System{}}, Clock: steady.System{},
		Roster: allAlive, Metadata: southOffline{}})
	c.Must(c.Galleries.PutRetention(c.Operator, image.Ref, resource.Condition{}, gallery.RetentionPolicy{MaxVersions: 5}))
	page, err := views.Versions(c.Operator, console.Query{Subscription: memservice.Subscription, Gallery: "g", Image: "i"})
	if err != nil || !strings.HasSuffix(page.RetentionBlocked, "1 version: versions are incomplete in south") {
		t.Errorf("got %q, %v", page.RetentionBlocked, err)
	}
}
