package replication

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/blobstore/memory"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/controllertest"
	"loggia/node/data/stores"
	"loggia/transfer/replicate"
)

// copyOf is a short description of a replica.
type copyOf struct {
	region gallery.RegionName
	slot   int
	what   string // whole, claimed, wanted, failed, lost
	age    int    // of a complete replica, in hours
}

func TestSourceSelection(t *testing.T) {
	const disk = gallery.DiskID("d")
	for name, c := range map[string]struct {
		rows []copyOf
		dead string
		want string
		far  map[gallery.RegionName]uint32 // link costs from this region
	}{
		"one whole copy": {[]copyOf{{"a", 0, "whole", 1}, {"here", 0, "claimed", 0}}, "", "a1", nil},
		"regions that make the same copy": {
			[]copyOf{{"a", 0, "whole", 1}, {"b", 0, "claimed", 0}, {"c", 0, "wanted", 0}, {"here", 0, "claimed", 0}}, "", "a1 b1+ c1+", nil},
		"a region is one peer, however many replicas it makes": {
			[]copyOf{{"a", 0, "whole", 1}, {"b", 0, "wanted", 0}, {"b", 1, "claimed", 0}, {"here", 0, "claimed", 0}}, "", "a1 b1+", nil},
		"a region with a complete replica is not a peer": {
			[]copyOf{{"a", 0, "whole", 1}, {"b", 0, "whole", 2}, {"b", 1, "claimed", 0}, {"here", 0, "claimed", 0}}, "", "a1 b1", nil},
		"the newest copy first": {
			[]copyOf{{"a", 0, "whole", 9}, {"b", 0, "whole", 1}, {"c", 0, "whole", 5}, {"here", 0, "claimed", 0}}, "", "b1 c1 a1", nil},
		"a failed replica is not a peer": {
			[]copyOf{{"a", 0, "whole", 1}, {"b", 0, "failed", 0}, {"here", 0, "claimed", 0}}, "", "a1", nil},
		"dead nodes are skipped while there are others": {
			[]copyOf{{"a", 0, "whole", 1}, {"b", 0, "whole", 2}, {"c", 0, "claimed", 0}, {"here", 0, "claimed", 0}}, "a1 a2 c1 c2", "b1", nil},
		"so are live nodes whose link is down": {
			[]copyOf{{"a", 0, "whole", 1}, {"b", 0, "whole", 2}, {"c", 0, "claimed", 0}}, "cut:a1 cut:a2 cut:b1 cut:c1", "b2", nil},
		"a link that is down is the last resort": {[]copyOf{{"a", 0, "whole", 1}}, "cut:a1 cut:a2", "a1", nil},
		"peers alone are not enough": {
			[]copyOf{{"b", 0, "claimed", 0}, {"here", 0, "claimed", 0}}, "", "", nil},
		"without a complete replica, the remains of lost ones": {
			[]copyOf{{"a", 0, "lost", 0}, {"b", 0, "lost", 0}, {"c", 0, "wanted", 0}, {"here", 0, "lost", 0}}, "", "a1 b1", nil},
		"also in another store of the region": {
			[]copyOf{{"a", 0, "lost", 0}, {"here", 1, "lost", 0}, {"here", 0, "claimed", 0}}, "", "here2 a1", nil},
		"a whole copy has everything that a lost one has": {
			[]copyOf{{"a", 0, "lost", 0}, {"b", 0, "whole", 1}, {"here", 0, "lost", 0}}, "", "b1", nil},
		"another node of the region has it": {
			[]copyOf{{"a", 0, "whole", 1}, {"b", 0, "claimed", 0}, {"here", 1, "whole", 2}, {"here", 0, "claimed", 0}}, "", "here2 a1", nil},
		"nearest first, no link cost last": {
			[]copyOf{{"a", 0, "whole", 9}, {"b", 0, "whole", 1}, {"c", 0, "whole", 5}, {"here", 0, "claimed", 0}}, "", "c1 a1 b1",
			map[gallery.RegionName]uint32{"a": 40, "c": 5}},
		"newest first among equal costs": {
			[]copyOf{{"a", 0, "whole", 9}, {"b", 0, "whole", 1}, {"c", 0, "whole", 5}, {"here", 0, "claimed", 0}}, "", "c1 a1 b1",
			map[gallery.RegionName]uint32{"a": 5, "c": 5, "b": 6}},
		"the nearest member first": {
			[]copyOf{{"a", 0, "whole", 1}, {"b", 0, "claimed", 0}, {"c", 0, "claimed", 0}, {"here", 0, "claimed", 0}}, "", "a1 c1+ b1+",
			map[gallery.RegionName]uint32{"b": 2, "c": 1}},
		"no region is nearer than this one": {
			[]copyOf{{"a", 0, "whole", 1}, {"here", 1, "whole", 2}, {"here", 0, "claimed", 0}}, "", "here2 a1",
			map[gallery.RegionName]uint32{"a": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			s := state.New()
			tx := s.Begin(1, 1, time.Unix(0, 0))
			for _, region := range []gallery.RegionName{"a", "b", "c", "here"} {
				for n := range 2 {
					state.Put(tx, &gallery.Node{ID: gallery.NodeID(fmt.Sprint(region, n+1)), Region: region})
				}
			}
			for _, r := range c.rows {
				state.Put(tx, replica(disk, r))
			}
			for region, n := range c.far {
				state.Put(tx, &gallery.Distance{Pair: gallery.PairOf("here", region), Distance: n})
			}
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			alive := controllertest.Liveness(func(id gallery.NodeID) bool { return !slices.Contains(strings.Fields(c.dead), string(id)) })
			roster := alive.Roster("here1")
			f := &Finder{Self: "here1", Region: "here", Repos: stores.NewRepositoryCache(stores.CacheOptions{}), Nodes: roster}
			for id := range strings.FieldsSeq(c.dead) {
				if cut, ok := strings.CutPrefix(id, "cut:"); ok {
					roster.Links.Failed(gallery.NodeID(cut), gallery.ErrUnavailable)
				}
			}
			var got []string
			seen := map[gallery.RegionName]bool{} // one node of each region is enough to compare
			for _, s := range f.Of(s.View(), &gallery.Disk{ID: disk}, gallery.ReplicaKey{Disk: disk, Region: "here"}) {
				if _, partial := s.(replicate.Member); partial {
					got = append(got, s.(replicate.Keyed).Key()+"+")
					continue
				}
				if n := s.(*sourceNode); !seen[n.region] {
					seen[n.region] = true
					got = append(got, string(n.id))
				}
			}
			if got := strings.Join(got, " "); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func replica(disk gallery.DiskID, c copyOf) *gallery.Replica {
	r := &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk, Region: c.region, Slot: c.slot}, Store: "elsewhere"}
	switch c.what {
	case "whole":
		r.State, r.Finished = gallery.ReplicaCompleted, time.Unix(1e9, 0).Add(-time.Duration(c.age)*time.Hour)
	case "claimed":
		r.Claim = &gallery.Claim{Node: gallery.NodeID(c.region + "1"), Epoch: 4}
	case "failed":
		r.LastError = "something"
	case "lost":
		r.LastError, r.Table = "a check found it incomplete", digest.Of([]byte("table"))
	}
	return r
}

// Each local repository is a separate source with a stable key, so a run can continue from the others if one is lost.
func TestLocalRepositoriesHaveDistinctKeys(t *testing.T) {
	const disk = gallery.DiskID("d")
	f := &Finder{Self: "here1", Region: "here", Repos: stores.NewRepositoryCache(stores.CacheOptions{})}
	s := state.New()
	tx := s.Begin(1, 1, time.Unix(0, 0))
	for slot, store := range []gallery.StoreID{"fast", "fast", "slow"} {
		f.Repos.Add(store, memory.New(time.Now, 0))
		row := replica(disk, copyOf{"here", slot, "whole", slot})
		row.Store = store
		state.Put(tx, row)
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	keys := func(but int) (out []string) {
		for _, s := range f.Of(s.View(), &gallery.Disk{ID: disk}, gallery.ReplicaKey{Disk: disk, Region: "here", Slot: but}) {
			out = append(out, s.(replicate.Keyed).Key())
		}
		return out
	}
	all := keys(3)
	if len(all) != 3 || all[0] == all[1] || all[1] == all[2] || all[0] == all[2] {
		t.Errorf("the sources are %q, want three", all)
	}
	if got := keys(0); !slices.Equal(got, all[1:]) {
		t.Errorf("without the first they are %q, want %q", got, all[1:])
	}
	// An unreadable store is not used while there is another source.
	tx = s.Begin(2, 1, time.Unix(0, 0))
	state.Put(tx, &gallery.Store{ID: "fast", State: gallery.StoreFull})
	state.Put(tx, &gallery.Store{ID: "slow", State: gallery.StoreUnavailable})
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	if got := keys(3); !slices.Equal(got, all[:2]) {
		t.Errorf("without the store that is down they are %q, want %q", got, all[:2])
	}
}
