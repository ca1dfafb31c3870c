package scrub

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/nodetest"
	"loggia/testing/harness/scale"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// sound returns a harness with one disk that has another replica.
func sound(t *testing.T) *harness {
	r := newHarness(t)
	r.publish(1, servetest.NewDisk(servetest.Random(t), scale.Of(256<<10, 2<<20)), true)
	return r
}

// packsOf calls fn for the key of every pack that a view lists.
func packsOf(v *repository.View, fn func(key string)) error {
	return v.Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		fn(v.Repository.Keys.Pack(p.Kind, p.Epoch, p.ID))
		return nil
	})
}

func TestCheckRefuses(t *testing.T) {
	r := sound(t)
	c := r.checker(1)
	none := func(v1.CheckEvent) error { return nil }
	wantKind(t, c.Check(t.Context(), "a", v1.CheckRequest{}, none), gallery.ErrUnavailable)
	wantKind(t, c.Check(t.Context(), "b", v1.CheckRequest{Store: "none"}, none), gallery.ErrNotFound)
	r.Do(&command.StorePut{Store: gallery.Store{ID: store(3), Region: "b", Name: "second", Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}})
	wantKind(t, c.Check(t.Context(), "b", v1.CheckRequest{Store: "second"}, none), gallery.ErrUnavailable)
	if _, _, err := r.check(c, v1.CheckRequest{Store: "main"}); err != nil {
		t.Errorf("the store that is in service: %v", err)
	}
	asked := false
	err := c.Check(t.Context(), "b", v1.CheckRequest{Store: "main"}, func(v1.CheckEvent) error {
		if !asked {
			asked = true
			wantKind(t, c.Check(t.Context(), "b", v1.CheckRequest{}, none), gallery.ErrConflict)
		}
		return nil
	})
	if err != nil || !asked {
		t.Errorf("the first of two: %v, the second was asked for: %t", err, asked)
	}
	r.Fail = gallery.ErrNoLeader
	wantKind(t, c.Check(t.Context(), "b", v1.CheckRequest{}, none), gallery.ErrNoLeader)
}

func TestFindsEachKind(t *testing.T) {
	for name, tc := range map[string]struct {
		plant func(r *harness)
		want  map[string]int // excluding the orphans that publishing leaves
		quick bool           // a quick scrub also finds it
	}{
		"nothing":                                {func(*harness) {}, map[string]int{}, true},
		"a pack is gone":                         {func(r *harness) { r.drop(r.keys("p/")[0]) }, map[string]int{"lost": 1}, true},
		"a pack is damaged":                      {func(r *harness) { r.Flip(r.keys("p/")[0]) }, map[string]int{"damaged": 1}, false},
		"a tree is damaged":                      {func(r *harness) { r.Flip(r.keys("m/")[0]) }, map[string]int{"damaged": 1, "unindexed": 1}, true},
		"a record is gone":                       {func(r *harness) { r.drop(r.keys("v/")[0]) }, map[string]int{"lost": 1}, true},
		"a record is damaged":                    {func(r *harness) { r.Flip(r.keys("v/")[0]) }, map[string]int{"damaged": 1}, false},
		"a waiting collection's list is gone":    {func(r *harness) { r.drop(r.condemn()) }, map[string]int{"lost": 1}, true},
		"a waiting collection's list is damaged": {func(r *harness) { r.Flip(r.condemn()) }, map[string]int{"damaged": 1}, true},
		"the store's identity is gone":           {func(r *harness) { r.drop(repository.IdentityKey) }, map[string]int{"lost": 1}, true},
		"the store's identity is damaged":        {func(r *harness) { r.Flip(repository.IdentityKey) }, map[string]int{"damaged": 1}, true},
		"a foreign key in a repository":          {func(r *harness) { r.put(r.Repo.Keys.Prefix()+"readme.txt", []byte("x")) }, map[string]int{"unknown": 1}, true},
		"a foreign key outside the repositories": {func(r *harness) { r.put("readme.txt", []byte("x")) }, map[string]int{"unknown": 1}, true},
		"the log lacks a segment": {func(r *harness) {
			got := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(1), Lease: lease}).Value.(*gallery.Repository)
			row := r.Row()
			r.Do(&command.RepositoryCompact{Repository: r.Key, Epoch: row.Epoch, Claim: got.Claim.Epoch, Remove: []digest.Digest{row.Segments[0].ID}})
		}, map[string]int{"unindexed": 1}, true},
		"an unlisted pack": {func(r *harness) { r.put(r.Repo.Keys.Pack(pack.Data, 1, digest.Of([]byte("stray"))), []byte("stray")) }, map[string]int{"orphaned": 1}, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := sound(t)
			c := r.checker(1)
			before, _, err := r.check(c, v1.CheckRequest{})
			r.Must(err)
			tc.plant(r)
			for _, quick := range []bool{false, true} {
				found, _, err := r.check(c, v1.CheckRequest{Quick: quick})
				r.Must(err)
				if name != "the log lacks a segment" { // which also orphans its packs
					found["orphaned"] -= before["orphaned"]
				} else {
					found["orphaned"], found["unindexed"] = 0, min(found["unindexed"], 1)
				}
				maps.DeleteFunc(found, func(_ string, n int) bool { return n == 0 })
				want := tc.want
				if quick && !tc.quick {
					want = map[string]int{}
				}
				if !maps.Equal(found, want) {
					t.Errorf("quick %t: found %v, want %v", quick, found, want)
				}
			}
			affects := strings.HasPrefix(name, "a pack") || name == "a tree is damaged" || name == "the log lacks a segment"
			queues := affects || strings.HasPrefix(name, "a record") || strings.HasPrefix(name, "a waiting collection")
			if row := r.Row(); row.Checked != nil || !r.Replica(1).Whole() || r.Replica(1).Damaged() != affects || row.RepairQueued() != queues {
				t.Errorf("without --repair a check left %+v, %+v", row.Checked, r.Replica(1))
			}
		})
	}
}

// A repair replaces the bad pack under a lease, and the replica is healthy when it returns.
func TestRepair(t *testing.T) {
	for name, plant := range map[string]func(r *harness, key string){"lost": (*harness).drop, "damaged": (*harness).Flip} {
		t.Run(name, func(t *testing.T) {
			r := sound(t)
			c := r.checker(1)
			key := r.keys("p/")[0]
			plant(r, key)
			compacted := false
			r.Before = func(cmd command.Command) {
				if x, ok := cmd.(*command.RepositoryCompact); ok {
					claim := r.Row().Claim
					compacted = claim != nil && claim.Node == node(1) && claim.Epoch == x.Claim && c.o.Claims.Active() && r.Row().Checking
				}
			}
			_, repaired, err := r.check(c, v1.CheckRequest{Repair: true})
			r.Must(err)
			if !compacted || repaired != 1 {
				t.Errorf("the index changed under a held claim: %t; %d copies repaired", compacted, repaired)
			}
			r.wantHealthy(1)
			if r.Row().Claim != nil || c.o.Claims.Active() || r.listed(key) {
				t.Errorf("afterwards: claim %v, active %t, listed %t", r.Row().Claim, c.o.Claims.Active(), r.listed(key))
			}
			if found, _, err := r.check(c, v1.CheckRequest{}); err != nil || found["lost"]+found["damaged"]+found["unindexed"] > 0 {
				t.Errorf("the next check: %v, %v", found, err)
			}
		})
	}
}

// A lost or damaged version record is rewritten, and other records are untouched.
func TestRepairOfARecord(t *testing.T) {
	for name, plant := range map[string]func(r *harness, key string){"lost": (*harness).drop, "damaged": (*harness).Flip} {
		t.Run(name, func(t *testing.T) {
			r := sound(t)
			bad := r.keys("v/")[0]
			r.publish(2, servetest.NewDisk(servetest.Random(t), 1<<20), true)
			c := r.checker(1)
			plant(r, bad)
			before := r.keys("v/")
			if found, repaired, err := r.check(c, v1.CheckRequest{Repair: true}); err != nil || found[name] != 1 || repaired != 0 || !r.Replica(1).Whole() {
				t.Errorf("found %v, %d copies repaired, %v", found, repaired, err)
			}
			made := slices.DeleteFunc(r.keys("v/"), func(k string) bool { return slices.Contains(before, k) })
			if len(made) != 1 || !strings.HasSuffix(made[0], r.Disks[1].Root.String()) {
				t.Errorf("the repair wrote %q", made)
			}
			if found, _, err := r.check(c, v1.CheckRequest{}); err != nil || found[name] > 0 {
				t.Errorf("the next check: %v, %v", found, err)
			}
		})
	}
}

// If garbage collection finishes during a scrub, its deleted list is not reported as lost.
func TestCollectionEndsDuringScrub(t *testing.T) {
	r := sound(t)
	list := r.condemn()
	c := r.checker(1)
	c.o.Reads = nodetest.Barrier(func(context.Context) error {
		if row := r.Row(); row.Condemned != nil && !r.has(list) {
			claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(2), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
			r.Do(&command.RepositorySweep{Repository: r.Key, Claim: claim, Epoch: row.Condemned.Epoch})
			r.Do(&command.RepositorySwept{Repository: r.Key, Claim: claim, Epoch: row.Condemned.Epoch})
		} else {
			r.drop(list)
		}
		return nil
	})
	if found, _, err := r.check(c, v1.CheckRequest{}); err != nil || found["lost"] > 0 || r.Row().Condemned != nil {
		t.Errorf("found %v, %v", found, err)
	}
}

// A repair changes nothing until another node has released the lease.
func TestRepairWaitsForTheClaim(t *testing.T) {
	for name, release := range map[string]bool{"it ends": true, "who asked is gone": false} {
		t.Run(name, func(t *testing.T) {
			r := sound(t)
			r.drop(r.keys("p/")[0])
			other := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(2), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			c := r.checker(1)
			done := 0 // final progress events; the second shows that the repair is waiting
			err := c.Check(ctx, "b", v1.CheckRequest{Repair: true}, func(e v1.CheckEvent) error {
				if p := e.Progress; p == nil || p.Packs < p.PacksTotal {
					return nil
				}
				if done++; done < 2 {
					return nil
				}
				if r.fetched > 0 {
					t.Error("it did not wait")
				}
				if !release {
					cancel()
				} else if done == 2 {
					r.Do(&command.RepositoryRelease{Repository: r.Key, Claim: other})
				}
				return nil
			})
			if release != (err == nil) || release == r.Replica(1).Damaged() || !release && !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, the copy is %s", err, r.Replica(1).State)
			}
		})
	}
}

func TestCheckIsCancelled(t *testing.T) {
	r := sound(t)
	c := r.checker(1)
	r.drop(r.keys("p/")[0])
	ctx, cancel := context.WithCancel(t.Context())
	err := c.Check(ctx, "b", v1.CheckRequest{Repair: true}, func(v1.CheckEvent) error { cancel(); return nil })
	wantKind(t, err, context.Canceled)
	if r.fetched > 0 || r.Row().Claim != nil {
		t.Error("it repaired")
	}
	gone := errors.New("the reader is gone")
	err = c.Check(t.Context(), "b", v1.CheckRequest{}, func(e v1.CheckEvent) error {
		if e.Finding != nil {
			return gone
		}
		return nil
	})
	wantKind(t, err, gone)
	if _, _, err := r.check(c, v1.CheckRequest{}); err != nil {
		t.Errorf("the next one: %v", err)
	}
}
