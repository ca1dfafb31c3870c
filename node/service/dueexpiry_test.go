package service_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/testing/harness/memservice"
)

func TestDueExpiryPredictsWhatIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := memservice.NewAt(t, command.CurrentVersion)
		image := c.AddImage()
		expect := func(want string) v1.DueExpiry {
			t.Helper()
			due, err := c.Galleries.DueExpiry(c.Operator)
			c.Must(nil, err)
			var got []string
			for _, v := range due.Versions {
				got = append(got, fmt.Sprint(v.Action, " ", strings.TrimPrefix(v.Name, image.Ref.String()+"/"), " ", v.Blocked))
			}
			if strings.Join(got, ", ") != want {
				t.Errorf("got %+v, want %s", due, want)
			}
			return due
		}

		locked := putInRegions(c, image, 0, "north", "south")
		c.Apply(&command.LockPut{Lock: gallery.Lock{Scope: locked.Scope(), Name: "l", Level: "CanNotDelete"}})
		for major := range uint32(4) {
			putInRegions(c, image, major+1, "north", "south")
		}
		c.Apply(&command.ExpiryHold{Reason: gallery.HoldOperator, Detail: "audit"})
		c.Must(c.Galleries.PutRetention(c.Operator, image.Ref, resource.Condition{}, gallery.RetentionPolicy{Keep: 2, MaxVersions: 3}))
		expect("delete 1.0.0 true, shrink 2.0.0 true") // as after a restore, before south has joined
		finishInSouth(c)
		expect("delete 1.0.0 false, shrink 2.0.0 false")

		g := *c.Machine.View().Gallery(image.Ref.GalleryRef)
		g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
		c.Apply(&command.GalleryPut{Gallery: g})
		if due := expect("soft-delete 1.0.0 false, shrink 2.0.0 false"); !due.Held || due.Uploads+due.Tokens+due.Events > 0 {
			t.Errorf("during the hold: %+v", due)
		}
		c.Apply(&command.ExpiryResume{Time: time.Now()})
		c.Must(nil, c.Galleries.EnforceRetention(t.Context()))
		expect("")

		c.UploadDisk("north")
		c.Apply(&command.JoinTokenPut{Token: gallery.JoinToken{ID: "00000000-0000-4000-8000-000000000001", Hash: digest.Of(nil),
			Region: "north", Seat: gallery.SeatVoter, Uses: 1, Expires: time.Now().Add(time.Hour)}})
		time.Sleep(gallery.ActivityRetention + time.Hour)
		due := expect("purge 1.0.0 false")
		if events := c.Apply(&command.ExpireActivity{}).(*command.Expired).Count; due.Held || due.Uploads != 1 || due.Tokens != 1 || due.Events != events {
			t.Errorf("got %+v, want 1 upload, 1 token and %d events", due, events)
		}
	})
}
