package upload

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/authn"
	"loggia/gallery"
	"loggia/internal/steady"
)

func TestUploadSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := New(Options{Clock: steady.System{}})
		open := func(tenant gallery.TenantID, id string, created time.Time) (*session, error) {
			return u.await(authn.With(t.Context(), authn.Principal{Tenant: tenant}), gallery.UploadID(id), created)
		}
		var held []*session
		for i := range MaxSessions - 1 {
			s, err := open("a", fmt.Sprint(i), time.Now())
			if err != nil {
				t.Fatal(err)
			}
			held = append(held, s)
		}
		time.Sleep(time.Hour)
		if _, err := open("a", "extra", time.Now()); !errors.Is(err, errFull) {
			t.Errorf("one tenant took the last slot, or evicted an upload in use: %v", err)
		}
		if _, err := open("b", "other", time.Now()); err != nil {
			t.Errorf("another tenant: %v", err)
		}
		u.worked(held[0])
		u.leave(held[0])
		u.leave(held[1])
		if _, err := open("b", "second", time.Now()); err != nil || u.enter("0") == nil || u.enter("1") != nil {
			t.Errorf("only the idle upload must make room: %v", err)
		}
		go open("b", "newer", time.Now())
		synctest.Wait()
		go open("b", "older", time.Now().Add(-time.Minute))
		synctest.Wait()
		u.drop("2", held[2])
		if synctest.Wait(); u.enter("older") == nil || u.enter("newer") != nil {
			t.Error("the oldest upload must be admitted first")
		}
	})
}
