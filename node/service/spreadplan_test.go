package service

import (
	"fmt"
	"strings"
	"testing"

	"loggia/gallery"
	"loggia/testing/harness/seeded"
)

// layoutOf returns empty stores named 0, 1 and so on, one for each letter, which is its zone.
func layoutOf(zones string) *layout {
	l := &layout{byDisk: map[gallery.DiskID][]*placedReplica{}}
	for i, zone := range zones {
		s := &gallery.Store{Name: fmt.Sprint(i), Zone: string(zone), State: gallery.StoreOK}
		l.stores = append(l.stores, &loadedStore{Store: s, families: map[family]int{}})
	}
	return l
}

// addComplete takes the disk's first letter as its image.
func (l *layout) addComplete(disk string, slot, store int, size int64) {
	key := gallery.ReplicaKey{Disk: gallery.DiskID(disk), Slot: slot}
	at := l.stores[store]
	l.add(&placedReplica{key: key, family: family{disk[:1], slot}, size: size, alone: size, added: size / 10, frees: size / 10, movable: true, from: at}, at)
}

func TestSpreadPlan(t *testing.T) {
	for _, c := range []struct {
		name, zones, disks string
		second             func(*gallery.Store)
		want               string
		crowded            int
	}{
		{"replicas separate, each slot to one store", "xxx", "a1 a1 a1 a2 a2 a2", nil, "021021", 0},
		{"another zone comes first", "xxy", "a1 a1", nil, "02", 0},
		{"a single image stays together", "xx", "a1 a2 a3", nil, "000", 0},
		{"images even out", "xx", "a1 a2 b1 b2", nil, "1100", 0},
		{"a small store", "xx", "a1 a1", func(s *gallery.Store) { s.Capacity = gallery.Capacity{Total: 99, Free: 99} }, "00", 2},
		{"shared data fits", "xx", "a1 a1 a2 a2", func(s *gallery.Store) { s.Capacity = gallery.Capacity{Total: 230, Free: 230} }, "0101", 0},
		{"a store takes what fits", "xx", "a1 a1 b1 b1", func(s *gallery.Store) { s.Capacity = gallery.Capacity{Total: 900, Free: 210} }, "0101", 0},
		{"a draining store", "xx", "a1 a1", func(s *gallery.Store) { s.Draining = true }, "00", 0},
		{"another class", "xx", "a1 a1", func(s *gallery.Store) { s.Class = gallery.ClassPremium }, "00", 0},
	} {
		l := layoutOf(c.zones)
		if c.second != nil {
			c.second(l.stores[1].Store)
		}
		for _, disk := range strings.Fields(c.disks) {
			l.addComplete(disk, 1+len(l.byDisk[gallery.DiskID(disk)]), 0, 100)
		}
		l.spread()
		got := ""
		for _, r := range l.replicas {
			got += r.at.Name
		}
		if got != c.want || l.crowded() != c.crowded {
			t.Errorf("%s: stores %s with %d crowded, want %s with %d", c.name, got, l.crowded(), c.want, c.crowded)
		}
	}
}

func TestSpreadGoesByFreeSpaceAndKeepsReaders(t *testing.T) {
	space := func(total, free int64) gallery.Store {
		return gallery.Store{Capacity: gallery.Capacity{Total: total, Free: free}}
	}
	nodes := func(ids ...gallery.NodeID) gallery.Store { return gallery.Store{Nodes: ids} }
	for _, c := range []struct {
		name, disks, want string
		stores            []gallery.Store
	}{
		{"a small store stays empty", "a b c d", "0000", []gallery.Store{space(9000, 8000), space(300, 300)}},
		{"also beside an unknown capacity", "a b c d", "1000", []gallery.Store{{}, space(300, 300)}},
		{"one file system", "a b c d", "1100", []gallery.Store{space(9000, 4000), space(9000, 4000)}},
		{"the large store relieves a full one", "a b c d", "2222", []gallery.Store{space(450, 50), space(300, 300), space(9000, 9000)}},
		{"a second replica goes to the large store", "a a", "02", []gallery.Store{space(9000, 8000), space(300, 300), space(9000, 9000)}},
		{"separation comes before space", "a a b b", "0101", []gallery.Store{space(9000, 8000), space(300, 300)}},
		{"they may fill one like their own", "a a b b", "0101", []gallery.Store{space(600, 200), space(600, 300)}},
		{"only replicas stay with their nodes", "a b c d", "0000", []gallery.Store{nodes("m", "n"), nodes("n")}},
		{"they may gain nodes", "a b c d", "1100", []gallery.Store{nodes("n"), nodes("m", "n")}},
		{"a second replica may leave a node", "a a", "01", []gallery.Store{nodes("m", "n"), nodes("n")}},
	} {
		l := layoutOf(strings.Repeat("x", len(c.stores)))
		for i, s := range c.stores {
			l.stores[i].Capacity, l.stores[i].Nodes = s.Capacity, s.Nodes
		}
		for _, disk := range strings.Fields(c.disks) {
			l.addComplete(disk, 1+len(l.byDisk[gallery.DiskID(disk)]), 0, 100)
		}
		l.spread()
		got := ""
		for _, r := range l.replicas {
			got += r.at.Name
		}
		if got != c.want {
			t.Errorf("%s: stores %s, want %s", c.name, got, c.want)
		}
	}
}

func TestSpreadNeedsSpaceForAllThatATransferWrites(t *testing.T) {
	l := layoutOf("xx")
	l.stores[0].Capacity = gallery.Capacity{Total: 120}
	l.stores[1].Capacity = gallery.Capacity{Total: 120, Free: 120}
	for slot := 1; slot <= 2; slot++ {
		l.addComplete("a1", slot, 0, 100)
		l.replicas[slot-1].alone = 150
	}
	if moves := l.spread(); len(moves) > 0 {
		t.Errorf("%d replicas move", len(moves))
	}
}

func TestSpreadUsesAllStoresAndKeepsZonesDistinct(t *testing.T) {
	rnd := seeded.Rand(t)
	for range 100 {
		l := layoutOf("xyzxxyw"[:3+rnd.IntN(5)])
		for i := range 12 {
			class := []gallery.StorageClass{gallery.StandardLRS, gallery.StandardZRS}[rnd.IntN(2)]
			disk, size := fmt.Sprint(rnd.IntN(4), "-", i), rnd.Int64N(1000)
			for _, slot := range gallery.SlotNumbers(class, 1+rnd.IntN(5)) {
				l.addComplete(disk, slot, slot%3, size)
			}
		}
		l.spread()
		for disk, replicas := range l.byDisk {
			used := map[*loadedStore]bool{}
			for i, r := range replicas {
				used[r.at] = true
				for _, other := range replicas[:i] {
					if gallery.NeedDistinctZones(r.key.Slot, other.key.Slot) && r.at.Zone == other.at.Zone {
						t.Fatalf("%s and %s share a zone", r.key, other.key)
					}
				}
			}
			if replicas[0].key.Slot == 1 && len(used) != min(len(replicas), len(l.stores)) {
				t.Fatalf("%d replicas of %s use %d of %d stores", len(replicas), disk, len(used), len(l.stores))
			}
		}
	}
}

func TestSpreadNamesTheDisksThatItSeparates(t *testing.T) {
	l := layoutOf("xx")
	l.stores[1].Capacity = gallery.Capacity{Total: 9000, Free: 500}
	for slot := 1; slot <= 2; slot++ {
		l.addComplete("shared", slot, 0, 100)
		l.addComplete("large", slot, 0, 1000)
		l.addComplete("apart", slot, slot-1, 100)
	}
	l.addComplete("apart", 3, 0, 100)
	if got := l.separated(l.spread()); len(got) != 1 || got[0] != "shared" {
		t.Errorf("got %q", got)
	}
}
