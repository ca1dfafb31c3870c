package replication

import (
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/transfer/buffer"
)

func TestPauseKeepsTheReceiptsOfEarlierLeases(t *testing.T) {
	r, s := newHarness(t, 1), state.New()
	defer r.stop()
	l := New(Options{Region: "b", Repos: r.repos, Pool: buffer.New(0)})
	now := time.Unix(1e9, 0)
	var last situation
	for i, row := range []*gallery.Replica{
		{Tried: []uint64{1}, Progress: gallery.Progress{Sent: 100}},
		{Tried: []uint64{1, 2}, Progress: gallery.Progress{Sent: 10}},
		{Tried: []uint64{1, 2}, Progress: gallery.Progress{Sent: 11}, Paused: &gallery.Pause{}},
		{Tried: []uint64{1, 2}, Progress: gallery.Progress{Sent: 11}},
	} {
		row.Key, row.Store = gallery.ReplicaKey{Disk: "d", Region: "b"}, controllertest.Store(2)
		tx := s.Begin(uint64(i+1), 1, now)
		state.Put(tx, row)
		state.Put(tx, &gallery.Cluster{})
		state.Put(tx, &gallery.Repository{Key: row.Repository()})
		r.Must(tx.Commit())
		last, _ = l.observe(s.View(), now)
		if paused := row.Paused != nil; paused != (len(last.demands) == 0) {
			t.Fatalf("step %d: %d demands", i, len(last.demands))
		}
	}
	if got := last.demands[0].received; got != 111 {
		t.Errorf("it has received %d bytes, want 111", got)
	}
}
