package status

import (
	"maps"
	"testing"

	"loggia/fsm/state"
	"loggia/gallery"
)

func TestLinkBacklogs(t *testing.T) {
	v := stateWith(t, func(tx *state.Tx) {
		state.Put(tx, &gallery.Region{Name: "b"})
		state.Put(tx, &gallery.Distance{Pair: gallery.PairOf("b", "near"), Distance: 5})
		add := func(disk string, wanted gallery.Replica, sources ...gallery.RegionName) {
			wanted.Key = keyOf(disk)
			second := wanted
			second.Key.Slot++
			state.Put(tx, &wanted)
			state.Put(tx, &second)
			state.Put(tx, &gallery.Disk{ID: wanted.Key.Disk, Stored: 100})
			for _, region := range sources {
				state.Put(tx, &gallery.Replica{Key: gallery.ReplicaKey{Disk: wanted.Key.Disk, Region: region}, State: gallery.ReplicaCompleted})
			}
		}
		add("waiting", gallery.Replica{}, "far", "near")
		add("running", gallery.Replica{Source: "far", Progress: gallery.Progress{Total: 100, Left: 30}}, "far", "near")
		add("one source", gallery.Replica{}, "far")
		add("paused", gallery.Replica{Paused: &gallery.Pause{}}, "far")
		add("local", gallery.Replica{}, "near", "b")
		add("lost", gallery.Replica{})
	})
	want := map[RegionLink]LinkBacklog{{"near", "b"}: {1, 100}, {"far", "b"}: {2, 130}}
	if got := LinkBacklogs(v); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
