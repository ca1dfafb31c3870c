package replication

import (
	"slices"
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// A region's later replicas of a disk wait for the first, but only while that is being replicated.
func TestLaterSlotsWaitForTheFirst(t *testing.T) {
	row := func(region gallery.RegionName, slot int, s gallery.ReplicaState, claim *gallery.Claim) *gallery.Replica {
		return &gallery.Replica{Key: gallery.ReplicaKey{Disk: "d", Region: region, Slot: slot}, State: s, Claim: claim}
	}
	claim := &gallery.Claim{Node: "n", Epoch: 3}
	var none gallery.ReplicaState
	for name, c := range map[string]struct {
		first *gallery.Replica
		ours  bool // this node has a job for it
		want  bool
	}{
		"claimed":               {row("r", 0, none, claim), false, true},
		"begun here":            {row("r", 0, none, nil), true, true},
		"failed, to be retried": {row("r", 0, none, nil), false, false},
		"whole":                 {row("r", 0, gallery.ReplicaCompleted, nil), false, false},
		"of another region":     {row("q", 0, none, claim), false, false},
		"a higher slot":         {row("r", 2, none, claim), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := state.New()
			tx := s.Begin(1, 1, time.Unix(0, 0))
			second := row("r", 1, none, claim) // both may be claimed from before a restart
			state.Put(tx, c.first)
			state.Put(tx, second)
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			l := New(Options{Region: "r"})
			if c.ours {
				l.jobs[c.first.Key] = &job{}
			}
			if got := l.behind(s.View(), second); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestOnlyOneReplicaOfARegionIsFetchedFromElsewhere(t *testing.T) {
	row := func(disk gallery.DiskID, region gallery.RegionName, slot int) *gallery.Replica {
		return &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk, Region: region, Slot: slot}}
	}
	s := state.New()
	tx := s.Begin(1, 1, time.Unix(0, 0))
	for _, complete := range []*gallery.Replica{row("remote", "q", 1), row("local", "r", 1)} {
		complete.State = gallery.ReplicaCompleted
		state.Put(tx, complete)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	due := []*gallery.Replica{row("remote", "r", 2), row("remote", "r", 1), row("local", "r", 2), row("local", "r", 3)}
	if got := firstReplicas(s.View(), slices.Clone(due)); !slices.Equal(got, due[1:]) {
		t.Errorf("%d replicas start, want all but slot 2 of the remote disk", len(got))
	}
}
