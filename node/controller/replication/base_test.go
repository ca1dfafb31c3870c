package replication

import (
	"cmp"
	"testing"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
)

// A disk's base is the disk with the same LUN in another version, if that is complete in the same repository.
func TestBaseSelection(t *testing.T) {
	const here, elsewhere = "s", "elsewhere"
	type held struct {
		lun, disk int
		store     gallery.StoreID // where it is complete; empty: nowhere
	}
	for name, c := range map[string]struct {
		versions [][]held // oldest first
		disk     int
		want     int // 0: no base
	}{
		"a data disk, with a complete OS disk": {[][]held{{{-1, 1, here}, {0, 2, here}}, {{-1, 3, here}, {0, 4, ""}}}, 4, 2},
		"an operating system's disk":           {[][]held{{{-1, 1, here}, {0, 2, here}}, {{-1, 3, ""}, {0, 4, here}}}, 3, 1},
		"the newest complete version":          {[][]held{{{0, 1, here}}, {{0, 2, here}}, {{0, 3, ""}}, {{0, 4, ""}}}, 4, 2},
		"a newer version that completed first": {[][]held{{{0, 1, here}}, {{0, 2, ""}}, {{0, 3, here}}}, 2, 3},
		"not itself in another version":        {[][]held{{{0, 1, here}}, {{0, 2, ""}}, {{0, 2, ""}}}, 2, 1},
		"nothing in another repository":        {[][]held{{{0, 1, elsewhere}}, {{0, 2, ""}}}, 2, 0},
		"a new LUN":                            {[][]held{{{-1, 1, here}}, {{-1, 2, here}, {0, 3, ""}}}, 3, 0},
		"the first version":                    {[][]held{{{-1, 1, here}, {0, 2, ""}}}, 2, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := state.New()
			tx := s.Begin(1, 1, time.Unix(0, 0))
			state.Put(tx, &gallery.Cluster{})
			root := func(n int) digest.Digest { return digest.Of([]byte{byte(n)}) }
			for i, disks := range c.versions {
				version := &gallery.ImageVersion{Ref: gallery.VersionRef{ImageRef: gallery.ImageRef{Image: "i"}, Version: gallery.Version{Patch: uint32(i)}}}
				for _, d := range disks {
					version.Disks = append(version.Disks, gallery.VersionDisk{LUN: d.lun, Disk: disk(d.disk)})
					state.Put(tx, &gallery.Disk{ID: disk(d.disk), Root: root(d.disk)})
					row := &gallery.Replica{Key: gallery.ReplicaKey{Disk: disk(d.disk), Region: "r"}, Store: here}
					if d.store != "" {
						row.Store, row.State, row.Finished = d.store, gallery.ReplicaCompleted, time.Unix(1, 0)
					}
					state.Put(tx, row)
				}
				state.Put(tx, version)
			}
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			v := s.View()
			var want digest.Digest
			if c.want != 0 {
				want = root(c.want)
			}
			got := cmp.Or(base(v, v.Disk(disk(c.disk)), v.Replica(gallery.ReplicaKey{Disk: disk(c.disk), Region: "r"})), &gallery.Disk{})
			if got.Root != want {
				t.Errorf("disk %d is compared with %s, want disk %d", c.disk, got.Root.Short(), c.want)
			}

			tx = s.Begin(2, 1, time.Unix(1, 0))
			state.Put(tx, &gallery.Cluster{Recovered: time.Unix(1, 0)})
			if err := tx.Commit(); err != nil {
				t.Fatal(err)
			}
			if got := base(s.View(), v.Disk(disk(c.disk)), v.Replica(gallery.ReplicaKey{Disk: disk(c.disk), Region: "r"})); got != nil {
				t.Errorf("disk %d is compared with %s, which was whole before a recovery", c.disk, got.Root.Short())
			}
		})
	}
}
