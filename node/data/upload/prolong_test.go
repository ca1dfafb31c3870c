package upload

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/testing/harness/bubble"
)

// reports keeps what is reported.
type reports []command.Command

func (r *reports) Report(_ context.Context, c command.Command) (command.Result, error) {
	*r = append(*r, c)
	return command.Result{}, nil
}

// TestUploadsInUseGoOn: an upload whose client still sends does not end because it takes long, and one that nobody uses does.
func TestUploadsInUseGoOn(t *testing.T) {
	const self, used, left = gallery.NodeID("n"), gallery.UploadID("used"), gallery.UploadID("left")
	s, now := state.New(), time.Unix(1e9, 0)
	tx := s.Begin(1, 1, now)
	for _, id := range []gallery.UploadID{used, left} {
		state.Put(tx, &gallery.Upload{ID: id, State: gallery.UploadOpen, Created: now, Expires: now.Add(life), Claim: gallery.Claim{Epoch: 5, Node: self}})
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	var told reports
	u := New(Options{Self: self, State: s.View, Reports: &told, Now: func() time.Time { return now }, Log: slog.New(slog.DiscardHandler)})
	if _, err := u.claim(used); err != nil {
		t.Fatal(err)
	}
	u.prolong(t.Context())
	if len(told) != 0 {
		t.Errorf("a new upload: %+v", told)
	}
	now = now.Add(renewAfter + time.Minute)
	u.prolong(t.Context())
	if len(told) != 1 || *told[0].(*command.UploadRenew) != (command.UploadRenew{ID: used, Epoch: 5, Lease: lease, Life: life}) {
		t.Errorf("after a day: %+v", told)
	}
}

// TestAFullNodeTakesWhoWorks: uploads that nobody goes on with keep nobody out.
func TestAFullNodeTakesWhoWorks(t *testing.T) {
	now := time.Unix(1e9, 0)
	u := New(Options{Now: func() time.Time { return now }})
	var all []*session
	for i := range MaxSessions {
		s, err := u.claim(gallery.UploadID(rune('a' + i)))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
		now = now.Add(time.Second)
	}
	now = now.Add(time.Hour)
	if _, err := u.claim("new"); err == nil {
		t.Error("an upload in use gave its place")
	}
	for _, s := range all[3:] {
		u.leave(s)
	}
	u.worked(all[3])
	if _, err := u.claim("new"); err != nil || u.sessions["e"] != nil || u.sessions["d"] == nil {
		t.Errorf("%v; open are %v", err, u.sessions)
	}
	u.closing.Wait()
}

// TestAFullNodeHasOthersWait: the next upload has its place as soon as one has ended, and not when its client asks once more.
func TestAFullNodeHasOthersWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u := New(Options{Now: time.Now})
		var first *session
		for i := range MaxSessions {
			s, err := u.claim(gallery.UploadID(rune('a' + i)))
			if err != nil {
				t.Fatal(err)
			}
			if first == nil {
				first = s
			}
		}
		began := time.Now()
		if _, err := u.await(t.Context(), "new", time.Now()); !errors.Is(err, errFull) || time.Since(began) != queueTime {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		time.AfterFunc(time.Second, func() { u.drop("a", first) })
		began = time.Now()
		if _, err := u.await(t.Context(), "new", time.Now()); err != nil || time.Since(began) != time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// TestTheOldestUploadComesFirst: whoever has waited elsewhere, or came back, goes before those that were opened later; and who gives up holds nobody up.
func TestTheOldestUploadComesFirst(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		u := New(Options{Now: time.Now})
		var held []*session
		for i := range MaxSessions {
			s, err := u.claim(gallery.UploadID(rune('a' + i)))
			if err != nil {
				t.Fatal(err)
			}
			held = append(held, s)
		}
		opened := time.Now()
		gone, giveUp := context.WithCancel(t.Context())
		var got []gallery.UploadID
		var wg sync.WaitGroup
		wait := func(ctx context.Context, id gallery.UploadID, after time.Duration) {
			wg.Go(func() {
				if _, err := u.await(ctx, id, opened.Add(after)); err == nil {
					got = append(got, id) // one at a time, as places become free
				}
			})
			synctest.Wait()
		}
		wait(t.Context(), "third", 3*time.Minute)
		wait(t.Context(), "second", 2*time.Minute)
		wait(gone, "gone", 0)
		wait(t.Context(), "first", time.Minute)
		giveUp()
		synctest.Wait()
		for i := range 3 {
			u.drop(gallery.UploadID(rune('a'+i)), held[i])
			synctest.Wait()
		}
		wg.Wait()
		if want := []gallery.UploadID{"first", "second", "third"}; !slices.Equal(got, want) {
			t.Errorf("places went to %v, want %v", got, want)
		}
	})
}

// TestWhoHasAPlaceIsNotAhead: between getting its place and leaving the queue an upload counts once.
func TestWhoHasAPlaceIsNotAhead(t *testing.T) {
	u := New(Options{Now: time.Now})
	for i := range MaxSessions - 1 {
		if _, err := u.claim(gallery.UploadID(rune('a' + i))); err != nil {
			t.Fatal(err)
		}
	}
	u.waiting["a"] = time.Now().Add(-time.Minute)
	if _, err := u.claim("next"); err != nil {
		t.Errorf("with one place free: %v", err)
	}
}
