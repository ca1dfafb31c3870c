package backup

import (
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

func TestRewrappedKeyMakesABackupDue(t *testing.T) {
	s, w := state.New(), newWithdrawals()
	wrap := func(ciphertext, problem string) bool {
		tx := s.Begin(s.View().Index()+1, 1, time.Now())
		state.Put(tx, &gallery.EncryptionSet{
			Ref:    gallery.EncryptionSetRef{GroupRef: gallery.GroupRef{Subscription: "s", Group: "g"}, Name: "prod"},
			Domain: "d",
			Keys:   []gallery.RegionKey{{Region: "west", Wrapped: gallery.WrappedKey{Ciphertext: ciphertext}, Error: problem}},
		})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		return w.poll(s.View())
	}
	if first, unchanged, rotated := wrap("file:1:a", ""), wrap("file:1:a", "down"), wrap("file:2:b", ""); !first || unchanged || !rotated {
		t.Errorf("a backup is due at the start: %t, without a new key: %t, after a rotation: %t", first, unchanged, rotated)
	}
}
