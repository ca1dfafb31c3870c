package backup

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

type fakeState struct {
	*state.State
	changed atomic.Uint64
}

func newState() *fakeState { return &fakeState{State: state.New()} }

func (s *fakeState) LastUserChange() uint64 { return s.changed.Load() }

// commit applies an entry that no user has caused.
func (s *fakeState) commit(t *testing.T, write func(*state.Tx)) {
	tx := s.Begin(s.View().Index()+1, 1, time.Now())
	write(tx)
	if err := tx.Commit(); err != nil {
		t.Error(err)
	}
}

func (s *fakeState) change(t *testing.T) {
	s.commit(t, func(*state.Tx) {})
	s.changed.Store(s.View().Index())
}

func TestChangesAreDelayedButNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newState(), newChanges()
		for i := range 20 {
			s.change(t)
			if due := c.poll(s); due != (i < changeBurst) {
				t.Fatalf("change %d: due is %t", i, due)
			}
		}
		<-time.After(changeInterval + time.Second)
		if !c.poll(s) || c.index != s.View().Index() {
			t.Errorf("the last change was not reported: %+v", c)
		}
	})
}

func TestRewrappedKeyMakesABackupDue(t *testing.T) {
	s, c := newState(), newChanges()
	wrap := func(ciphertext, problem string) bool {
		s.commit(t, func(tx *state.Tx) {
			state.Put(tx, &gallery.EncryptionSet{
				Ref:    gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: "s", Group: "g"}, Name: "prod"},
				Domain: "d",
				Keys:   []gallery.RegionKey{{Region: "west", Wrapped: gallery.WrappedKey{Ciphertext: ciphertext}, Error: problem}},
			})
		})
		return c.poll(s)
	}
	if first, unchanged, rotated := wrap("file:1:a", ""), wrap("file:1:a", "down"), wrap("file:2:b", ""); !first || unchanged || !rotated {
		t.Errorf("a backup is due at the start: %t, without a new key: %t, after a rotation: %t", first, unchanged, rotated)
	}
}
