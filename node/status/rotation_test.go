package status

import (
	"strings"
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

func TestUnfinishedRotationIsAProblem(t *testing.T) {
	key, exposed := &gallery.SealedKey{}, &gallery.SealedKey{Exposed: true}
	idle := gallery.KeySet{Active: key}
	for want, keys := range map[string]gallery.ClusterKeys{
		"":                                      {CA: idle, Gossip: idle},
		"rotation-prepared ca activate":         {CA: gallery.KeySet{Active: key, Next: key}},
		"rotation-unfinished ca activate":       {CA: gallery.KeySet{Active: exposed, Next: key}},
		"rotation-unfinished ca retire":         {CA: gallery.KeySet{Active: key, Previous: key}},
		"rotation-unfinished gossip-key rotate": {CA: idle, Gossip: gallery.KeySet{Active: key, Previous: key}},
	} {
		s := state.New()
		tx := s.Begin(1, 1, time.Now())
		state.Put(tx, &gallery.Cluster{Keys: &keys})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		got := Problems(s.View(), time.Now())
		code, command, found := strings.Cut(want, " ")
		if !found && len(got) > 0 || found && (len(got) != 1 || got[0].Code != code || !strings.Contains(got[0].Advice, command)) {
			t.Errorf("want %q, got %+v", want, got)
		}
	}
}
