package backup

import (
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/testing/harness/bubble"
)

func eventOf(c command.UserCommand) *gallery.Event {
	return &gallery.Event{Category: gallery.CategoryAdministrative, Status: gallery.EventSucceeded,
		Operation: c.Action(state.New().View()).Name()}
}

func TestCommandsThatWithdraw(t *testing.T) {
	for want, commands := range map[bool][]command.UserCommand{
		true: {&command.VersionRevoke{}, &command.VersionDelete{}, &command.ReportDecide{Quarantine: &gallery.Violation{}},
			&command.ChannelRollback{}, &command.SignatureDelete{}, &command.GalleryShare{}, &command.GalleryPut{},
			&command.DownloadURLRevoke{}, &command.SnapshotRevoke{}, &command.SnapshotPut{}, &command.FeedRotate{},
			&command.FeedDelete{}, &command.AccessTokenDelete{}, &command.JoinTokenDelete{}, &command.SigningKeyDelete{},
			&command.PrincipalSetDisabled{}, &command.PrincipalSetMember{}, &command.PrincipalRemoveSecret{},
			&command.FederatedPut{}, &command.IssuerPut{}, &command.RolePut{}, &command.AssignmentPut{},
			&command.AssignmentDelete{}, &command.LockPut{}, &command.EncryptionSetDelete{},
			&command.RegionAccessPut{Access: gallery.RegionAccess{State: gallery.RegionAccessDenied}}},
		false: {&command.VersionPut{}, &command.ImagePut{}, &command.DownloadURLCreate{}, &command.AccessTokenPut{}},
	} {
		for _, c := range commands {
			event := eventOf(c)
			if mayWithdraw(event) != want {
				t.Errorf("%s (%s): want %t", c.Kind(), event.Operation, want)
			}
			if event.Status = gallery.EventFailed; mayWithdraw(event) {
				t.Errorf("%s counts although it failed", c.Kind())
			}
		}
	}
}

func TestWithdrawalsAreDelayedButNotLost(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, w := state.New(), newWithdrawals()
		apply := func(c command.UserCommand) bool { // nil stands for an event that was archived at once
			index := s.View().Index() + 1
			tx := s.Begin(index, 1, time.Now())
			if state.Put(tx, &gallery.ActivityHead{Sequence: index}); c != nil {
				event := eventOf(c)
				event.Sequence = index
				state.Put(tx, event)
			}
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			return w.poll(s.View())
		}
		if !w.poll(s.View()) || apply(&command.VersionPut{}) || !apply(nil) || apply(&command.VersionPut{}) {
			t.Fatal("only the start and an unseen event must be reported")
		}
		for i := 2; i < 20; i++ {
			if due := apply(&command.VersionRevoke{}); due != (i < withdrawalBurst) {
				t.Fatalf("revocation %d: due is %t", i, due)
			}
		}
		<-time.After(withdrawalInterval + time.Second)
		if !w.poll(s.View()) || w.index != s.View().Index() {
			t.Errorf("the last revocation was not reported: %+v", w)
		}
	})
}
