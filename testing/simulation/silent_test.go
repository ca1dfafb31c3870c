//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/seeded"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

const (
	heals   property = "a version whose chunks are intact somewhere heals by itself"
	durable property = "an acknowledged publish has stored its data"
	freed   property = "garbage is freed"

	explained property = "a fault of a store is not an internal error"

	scrubPeriod = 3 * time.Minute
	quickPeriod = time.Minute
)

// TestSilentFaults damages several regions at once, while replicas are removed, drained, collected and defragmented, and
// older backups are restored. The oracle checks every deletion (D2, D13).
// In the end all versions must heal without an operator (D9), and all garbage must go.
// LOGGIA_SEED is the first seed, and LOGGIA_SEEDS their number.
func TestSilentFaults(t *testing.T) {
	first := seeded.Seed(t)
	for i := range setting(t, "LOGGIA_SEEDS", 4) {
		seed := first + uint64(i)
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Logf("to repeat: LOGGIA_SEED=%d LOGGIA_SEEDS=1 go test -tags full -run TestSilentFaults ./testing/simulation", seed)
			synctest.Test(t, func(t *testing.T) { newRot(t, seed).run() })
		})
	}
}

// The index of a version's only replica is damaged as the last fault. A scrub must rebuild it before anybody reads.
func TestUnreadIndexHeals(t *testing.T) {
	for _, collect := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s := newRot(t, 1)
			s.prepare()
			s.require(s.publish(servetest.Solid(s.r, 256<<10), "a", false))
			s.require(s.try("a", "keep one replica", func(ctx context.Context, cl *client.Client) error {
				only := v1.VersionPatch{TargetRegions: &[]v1.TargetRegion{{Name: "a"}}, AllowRemoval: true}
				_, err := cl.PatchVersion(ctx, "g", "i", s.versions[0].name, only, client.Precondition{})
				return err
			}))
			<-time.After(10 * time.Second)
			store := s.o.stores[0].Store
			s.require(store.List(t.Context(), "", "", func(i blobstore.Info) error {
				if kindOf(i.Key) != "i" {
					return nil
				}
				s.indexDamaged = true
				return store.Put(t.Context(), i.Key, make([]byte, i.Size))
			}))
			if s.restartIn("a"); collect {
				s.collectAll(false)
			}
			s.settle()
		})
	}
}

// rot is one seed of TestSilentFaults. Region c has two stores, and region b's does not report its capacity.
type rot struct {
	*cluster
	o        *oracle
	r        *rand.Rand
	disks    *rand.Rand // for the faults of the nodes' own disks
	versions []*entry
	serial   int
	homeOnly bool          // new versions get no further regions
	damaged  int           // objects
	timeout  time.Duration // of each call of try

	unfinished   []string // uploads, which keep their data for a day
	indexDamaged bool
	restored     bool
	damagedRuns  int
}

func newRot(t *testing.T, seed uint64) *rot {
	s := &rot{o: newOracle(t), r: rand.New(rand.NewPCG(seed, 7)), disks: rand.New(rand.NewPCG(seed, 8)), timeout: 30 * time.Second}
	names := []string{"a1", "b1", "c1"}
	if seed%4 == 0 {
		names = nodes
	}
	s.cluster = foundWith(t, seed, func(m *machine, r *region) {
		m.conf.Collection.Period, m.conf.Collection.Grace = 2*time.Minute, 10*time.Second
		m.conf.Checks.Period, m.conf.Checks.Quick = scrubPeriod, quickPeriod
		m.indexRuns = seed%2 == 1
		if m.name == "b2" {
			return
		}
		main := s.o.newStore(m.region + "/main")
		main.unknownCapacity = m.region == "b"
		r.store = faults.New(main)
		if m.region == "c" {
			second := m.conf.Stores[0]
			second.Name, second.Path = "second", "/second"
			m.conf.Stores, r.second = append(m.conf.Stores, second), s.o.newStore("c/second")
		}
	}, names...)
	return s
}

func (s *rot) run() {
	s.prepare()
	for range 3 {
		s.publishNew()
	}
	s.scatter("a", true)
	s.collectAll(false)
	s.awaitDefragmentation()
	<-time.After(10 * time.Second)
	steps := []func(){s.publishNew, s.delete, s.pull, s.pull, s.damage, s.damage, s.damage, s.damageIndex, s.misbehave, s.misbehave,
		s.retarget, s.retarget, s.retarget, s.retain, s.drainRegion, s.drainStore, s.spread, s.collect, s.collect, s.restart,
		s.restoreAfterMoves, s.nightlyBuilds, s.strikeCollection, s.strikeCollection, s.loseReplacements}
	for step := 0; step < 30 && !s.t.Failed(); step++ {
		s.damageRuns()
		s.damageSegments()
		oneOf(s, steps)()
		<-time.After(time.Duration(s.r.IntN(2)*s.r.IntN(12000)) * time.Millisecond)
	}
	if s.nodes[0].indexRuns && s.damagedRuns == 0 {
		s.t.Error("no node had a sorted run to damage")
	}
	if !s.t.Failed() {
		s.settle()
	}
}

func oneOf[T any](s *rot, from []T) T { return from[s.r.IntN(len(from))] }

// try sends requests that may fail, because the faults are meant to get in their way.
func (s *rot) try(region, what string, do func(context.Context, *client.Client) error) error {
	s.t.Helper()
	cl := s.client(region)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), s.timeout)
	defer cancel()
	err := do(ctx, cl)
	if what != "" {
		s.note("%s in %s: %v", what, region, err)
	}
	if errors.Is(err, gallery.ErrInternal) {
		s.t.Errorf("violated: %s: %s: %v", explained, what, err)
	}
	return err
}

func (s *rot) publishNew() {
	d := servetest.Mixed(s.r, (2+s.r.IntN(9))<<17).Padded()
	if len(s.versions) > 0 && s.r.IntN(3) > 0 {
		change := oneOf(s, []func(*rand.Rand, servetest.Disk, int) servetest.Disk{servetest.Change, servetest.Remix})
		d = change(s.r, oneOf(s, s.versions).disk, oneOf(s, []int{1, 2, 4, 40}))
	}
	_ = s.publish(d, oneOf(s, regions), s.r.IntN(3) > 0)
}

// publish deduplicates against the newest versions. One that inherits damage from them is not protected by the oracle,
// because deleting those versions needs no proof.
func (s *rot) publish(d servetest.Disk, home string, everywhere bool) error {
	return s.publishAs(uuid.NewString(), d, home, everywhere)
}

// publishAs opens or resumes the upload with the given id.
func (s *rot) publishAs(id string, d servetest.Disk, home string, everywhere bool) error {
	s.serial++
	e := &entry{name: fmt.Sprintf("1.0.%d", s.serial), disk: d, targets: []string{home}}
	return s.try(home, "publish "+e.name, func(ctx context.Context, cl *client.Client) error {
		request := v1.UploadRequest{ID: id, Size: d.Size()}
		for _, base := range s.versions[max(0, len(s.versions)-2):] {
			request.Base = append(request.Base, "g/i/"+base.name)
		}
		u, res, err := cl.PublishDisk(ctx, func(context.Context, bool) (v1.UploadRequest, error) { return request, nil }, d,
			publish.Options{Pool: buffer.New(32 << 20), Workers: 2, TempDir: s.dir}, func(string) {})
		if err != nil {
			s.unfinished = append(s.unfinished, request.ID)
			return err
		}
		v := v1.Version{Gallery: "g", Image: "i", Name: e.name, Location: home, Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}}
		for _, region := range regions {
			if region == home || everywhere || !s.homeOnly && s.r.IntN(2) == 0 {
				v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: region})
			}
		}
		if _, err := cl.PutVersion(context.WithoutCancel(ctx), v, client.Precondition{}); err != nil {
			s.t.Fatalf("create %s: %v", e.name, err)
		}
		s.versions = append(s.versions, e)
		s.o.locked(func() { s.protect(e, res.Root) })
		return nil
	})
}

func (s *rot) protect(e *entry, root digest.Digest) {
	needs, inherited := s.o.chunksOf(root), false
	absent := maps.Clone(needs)
	for _, store := range s.o.stores {
		for key := range store.packs {
			exists := store.stored(key) != nil
			store.eachCopy(key, func(id chunk.ID, intact bool) {
				inherited = inherited || exists && needs[id] && !intact
				if exists {
					delete(absent, id)
				}
			})
		}
	}
	if len(absent) > 0 {
		s.t.Errorf("violated: %s: no store has %d chunks of %s", durable, len(absent), e.name)
	}
	if !inherited {
		s.o.needs[e.name] = needs
	}
}

func (s *rot) delete() {
	if len(s.versions) < 3 {
		return
	}
	e := oneOf(s, s.versions)
	s.o.locked(func() { delete(s.o.needs, e.name) })
	s.versions = slices.DeleteFunc(s.versions, func(o *entry) bool { return o == e })
	s.require(s.try("a", "delete "+e.name, func(ctx context.Context, cl *client.Client) error {
		return cl.DeleteVersion(ctx, "g", "i", e.name, client.Precondition{})
	}))
}

func (s *rot) pull() {
	e := oneOf(s, s.versions)
	err := s.try(oneOf(s, regions), "pull "+e.name, func(ctx context.Context, cl *client.Client) error { return s.same(ctx, cl, e) })
	if errors.Is(err, errOther) {
		s.t.Errorf("violated: %s: %s", identical, e.name)
	}
}

// holders returns the repositories in which each protected version has a complete replica, even a damaged one.
func (s *rot) holders() map[string][]string {
	out := map[string][]string{}
	_ = s.try("a", "", func(ctx context.Context, cl *client.Client) error {
		status, err := cl.QueryStatus(ctx, v1.StatusQuery{NoProblems: true})
		for _, v := range status.Versions {
			for _, region := range v.Regions {
				for _, r := range region.Replicas {
					if !r.Finished.IsZero() {
						out[v.Name] = append(out[v.Name], fmt.Sprintf("%s/%s/%d", region.Region, r.Store, r.Slot))
					}
				}
			}
		}
		return err
	})
	return out
}

// survivable reports whether each chunk of each version has a replica whose repository has it, and no bad copy of it.
func (s *rot) survivable(holders map[string][]string, changed map[chunk.ID]bool) bool {
	type place struct {
		repository string
		chunk      chunk.ID
	}
	good, bad := map[place]bool{}, map[place]bool{}
	s.o.eachCopy(func(repository string, id chunk.ID, intact bool) {
		if at := (place{repository, id}); changed[id] {
			good[at], bad[at] = good[at] || intact, bad[at] || !intact
		}
	})
	for version, needs := range s.o.needs {
		for id := range changed {
			if needs[id] && !slices.ContainsFunc(holders[version], func(r string) bool { return good[place{r, id}] && !bad[place{r, id}] }) {
				return false
			}
		}
	}
	return true
}

// damage corrupts, truncates or deletes packs of data and manifests in all regions, as far as that is survivable.
func (s *rot) damage() {
	holders, changed := s.holders(), map[chunk.ID]bool{}
	var undo []func()
	s.o.locked(func() {
		for range 12 {
			store := oneOf(s, s.o.stores)
			if len(store.packs) == 0 {
				continue
			}
			key := oneOf(s, slices.Sorted(maps.Keys(store.packs)))
			before, ids := store.stored(key), map[chunk.ID]bool{}
			if len(before) == 0 {
				continue
			}
			set := func(data []byte) {
				if s.require(store.Store.Put(s.t.Context(), key, data)); data == nil {
					s.require(store.Store.Delete(s.t.Context(), key))
				}
			}
			after, how := bytes.Clone(before), "corrupt"
			switch at, kind := s.r.IntN(len(after)), s.r.IntN(10); kind {
			case 0:
				after, how = nil, "deleted"
			case 1:
				after, how = after[:at], "truncated"
			default:
				after[at]++
			}
			set(after)
			store.eachCopy(key, func(id chunk.ID, intact bool) {
				if !intact {
					ids[id] = true
				}
			})
			if !s.survivable(holders, ids) {
				set(before)
				continue
			}
			s.note("FAULT: %s %s is %s", store.name, key[37:min(len(key), 70)], how)
			maps.Copy(changed, ids)
			undo = append(undo, func() {
				if _, exists := store.packs[key]; exists {
					set(before)
				}
			})
		}
	})
	holders = s.holders() // retention or a drain may have removed a replica meanwhile
	s.o.locked(func() {
		if s.survivable(holders, changed) {
			s.damaged += len(undo)
			return
		}
		s.note("    undone")
		for _, do := range slices.Backward(undo) {
			do()
		}
	})
}

// damageIndex corrupts or deletes half of the segments of a store.
func (s *rot) damageIndex() {
	store := oneOf(s, s.o.stores)
	s.note("FAULT: %s loses segments", store.name)
	s.indexDamaged = true
	s.require(store.Store.List(s.t.Context(), "", "", func(i blobstore.Info) error {
		switch n := s.r.IntN(4); {
		case kindOf(i.Key) != "i" || n > 1:
			return nil
		case n == 0:
			return store.Store.Delete(s.t.Context(), i.Key)
		}
		return store.Store.Put(s.t.Context(), i.Key, make([]byte, i.Size))
	}))
	if s.r.IntN(2) == 0 {
		s.restartIn(store.name[:1])
	}
}

// damageRuns corrupts, truncates or deletes some of the sorted runs in a running node's index cache.
func (s *rot) damageRuns() {
	r := s.disks
	m := s.nodes[r.IntN(len(s.nodes))]
	runs, _ := filepath.Glob(filepath.Join(m.conf.Data, "cache", "*", "*", "*", "runs", "*.run"))
	for _, path := range runs {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			continue // it was merged
		}
		switch r.IntN(3) {
		case 0:
			_, err = f.WriteAt(bytes.Repeat([]byte{0xa5}, 64), r.Int64N(4096))
		case 1:
			err = f.Truncate(r.Int64N(4096))
		default:
			_ = os.Remove(path)
		}
		s.require(errors.Join(err, f.Close()))
		s.damagedRuns++
		s.note("FAULT: %s has a bad sorted run", m.name)
	}
}

// misbehave makes a store return false 404s, cut bodies or lose writes for a while.
func (s *rot) misbehave() {
	store, lasts, r := oneOf(s, s.o.stores), time.Duration(3+s.r.IntN(30))*time.Second, rand.New(rand.NewPCG(s.r.Uint64(), 0))
	what := oneOf(s, []string{"hides everything", "hides half", "cuts bodies", "loses writes"})
	s.note("FAULT: %s %s for %v", store.name, what, lasts)
	s.o.locked(func() {
		switch what {
		case "hides everything":
			store.hidden = func(string) bool { return true }
		case "hides half":
			store.hidden = func(key string) bool { return key[len(key)-1]%2 == 0 }
		case "cuts bodies":
			store.cutting = r
		default:
			store.losing = r
		}
	})
	time.AfterFunc(lasts, func() { s.o.locked(func() { store.hidden, store.cutting, store.losing = nil, nil, nil }) })
	if what == "loses writes" {
		_ = s.publish(servetest.Solid(s.r, 256<<10), store.name[:1], true)
	} else if s.r.IntN(3) == 0 {
		s.restartIn(store.name[:1])
	}
}

// retarget gives a version other regions and replica counts.
func (s *rot) retarget() {
	e := oneOf(s, s.versions)
	var targets []v1.TargetRegion
	for _, region := range regions {
		if region == e.targets[0] || s.r.IntN(2) == 0 {
			targets = append(targets, v1.TargetRegion{Name: region, ReplicaCount: 1 + s.r.IntN(3)/2})
		}
	}
	_ = s.try("b", fmt.Sprint("retarget ", e.name, targets), func(ctx context.Context, cl *client.Client) error {
		_, err := cl.PatchVersion(ctx, "g", "i", e.name, v1.VersionPatch{TargetRegions: &targets, AllowRemoval: true}, client.Precondition{})
		return err
	})
}

func (s *rot) retain() {
	keep := 1 + s.r.IntN(3)
	_ = s.try("b", fmt.Sprint("keep ", keep), func(ctx context.Context, cl *client.Client) error {
		_, err := cl.PutRetention(ctx, "g", "i", v1.RetentionPolicy{Keep: keep})
		return err
	})
}

func (s *rot) drainRegion() {
	from := s.r.IntN(3)
	_ = s.try(regions[from], "drain the region", func(ctx context.Context, cl *client.Client) error {
		_, err := cl.DrainRegion(ctx, regions[from], regions[(from+1+s.r.IntN(2))%3])
		return err
	})
}

func (s *rot) spread() {
	_ = s.try("c", "spread the replicas", func(ctx context.Context, cl *client.Client) error {
		canceled := errors.Join(cl.CancelDrain(ctx, "c", "main"), cl.CancelDrain(ctx, "c", "second"))
		_, err := cl.StartSpread(ctx, "c")
		return errors.Join(canceled, err)
	})
}

func (s *rot) drainStore() {
	names := oneOf(s, [][]string{{"main", "second"}, {"second", "main"}})
	_ = s.try("c", "drain "+names[0], func(ctx context.Context, cl *client.Client) error {
		return errors.Join(cl.CancelDrain(ctx, "c", names[1]), cl.DrainStore(ctx, "c", names[0]))
	})
}

func (s *rot) collect() { s.collectAll(s.r.IntN(2) == 0) }

func (s *rot) collectAll(purge bool) {
	_ = s.try("a", fmt.Sprint("collect everywhere, purge ", purge), func(ctx context.Context, cl *client.Client) (err error) {
		for _, region := range regions {
			_, failed := cl.Collect(ctx, v1.CollectRequest{Region: region, Purge: purge})
			err = errors.Join(err, failed)
		}
		return err
	})
}

func (s *rot) restart() { s.restartIn(oneOf(s, regions)) }

// restartIn kills a region's first node, and starts it without its cache.
func (s *rot) restartIn(region string) {
	m := s.nodes[slices.IndexFunc(s.nodes, func(m *machine) bool { return m.region == region })]
	s.note("FAULT: %s is killed and loses its cache", m.name)
	cache := m.Dir().Cache()
	s.kill(m)
	s.require(os.RemoveAll(cache))
	s.start(m)
	s.ready(m)
}

// settle ends the faults. Nobody reads or repairs anything until the stores are whole.
func (s *rot) settle() {
	s.note("calm")
	scrubbed := time.After(quickPeriod * 5 / 4)
	s.o.locked(func() {
		for _, store := range s.o.stores {
			store.hidden, store.cutting, store.losing = nil, nil, nil
			store.limit = 0
		}
	})
	for _, id := range s.unfinished {
		_ = s.try("a", "abandon an upload", func(ctx context.Context, cl *client.Client) error { return cl.AbandonUpload(ctx, id) })
	}
	for _, e := range slices.Clone(s.versions) {
		if s.o.needs[e.name] == nil { // its data may be gone for good
			s.versions = slices.DeleteFunc(s.versions, func(o *entry) bool { return o == e })
			s.require(s.try("a", "delete "+e.name, func(ctx context.Context, cl *client.Client) error {
				return cl.DeleteVersion(ctx, "g", "i", e.name, client.Precondition{})
			}))
		}
	}
	if err := s.within(20*time.Minute, s.whole); err != nil {
		s.t.Fatalf("violated: %s: %v", heals, err)
	}
	s.note("healed %d damaged objects", s.damaged)
	s.dismissLaterChanges()
	if err := s.within(20*time.Minute, s.tidy); err != nil {
		s.t.Fatalf("violated: %s: %v", freed, err)
	}
	if s.indexDamaged {
		<-scrubbed // the oracle knows only packs, so it cannot tell when an index is whole again
	}
	if err := s.within(5*time.Minute, s.whole); err != nil {
		s.t.Fatalf("violated: %s: after garbage collection: %v", heals, err)
	}
	for _, e := range s.versions {
		var err error
		for region := ""; region == "" || err != nil && region != s.holders()[e.name][0][:1]; { // retention may remove that replica
			region = s.holders()[e.name][0][:1]
			err = s.try(region, "", func(ctx context.Context, cl *client.Client) error { return s.same(ctx, cl, e) })
		}
		if err != nil {
			s.t.Fatalf("violated: %s: %s: %v", identical, e.name, err)
		}
	}
	s.note("checked %d deletions of packs with needed chunks", s.o.checked)
}

// whole returns nil if status shows no fault, and each replica's repository has all of its chunks intact.
func (s *rot) whole() error {
	err := s.try("a", "", func(ctx context.Context, cl *client.Client) error {
		status, err := cl.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsUnhealthy})
		for _, r := range status.Regions {
			if r.Collection != nil && len(r.Collection.Kept) > 0 {
				return fmt.Errorf("region %s keeps %v; %+v", r.Name, r.Collection.Kept, status.Versions)
			}
		}
		if len(status.Versions) > 0 || slices.ContainsFunc(status.Problems, func(p v1.Problem) bool { return p.Check == "data" }) {
			return fmt.Errorf("%+v, %+v", status.Problems, status.Versions)
		}
		return err
	})
	if err != nil {
		return err
	}
	holders, intact := s.holders(), map[string]map[chunk.ID]bool{}
	s.o.locked(func() {
		s.o.eachCopy(func(repository string, id chunk.ID, ok bool) {
			if intact[repository] == nil {
				intact[repository] = map[chunk.ID]bool{}
			}
			intact[repository][id] = intact[repository][id] || ok
		})
		for version, needs := range s.o.needs {
			for _, repository := range holders[version] {
				for id := range needs {
					if !intact[repository][id] {
						err = fmt.Errorf("%s lacks chunk %s of %s", repository, id.Short(), version)
					}
				}
			}
			if len(holders[version]) == 0 {
				err = fmt.Errorf("%s has no replica", version)
			}
		}
	})
	return err
}

// tidy returns nil if every pack is intact and has a chunk that a version needs. Otherwise it asks for a purge.
// After a restore, it excepts the repositories that the cluster does not know, which garbage collection leaves alone.
func (s *rot) tidy() (err error) {
	known, err := s.knownRepositories()
	if err != nil {
		return err
	}
	s.o.locked(func() {
		for _, store := range s.o.stores {
			for key := range store.packs {
				if s.restored && !known[store.repositoryOf(key)] {
					continue
				}
				needed, sound := false, true
				store.eachCopy(key, func(id chunk.ID, intact bool) {
					sound = sound && intact
					for _, needs := range s.o.needs {
						needed = needed || needs[id]
					}
				})
				if (!needed || !sound) && store.stored(key) != nil {
					err = fmt.Errorf("%s still has %s: needed %t, intact %t", store.name, key, needed, sound)
				}
			}
		}
	})
	if err != nil {
		s.collectAll(true)
		<-time.After(25 * time.Second)
		s.acceptUnexplained()
	}
	return err
}

// acceptUnexplained does what the manual tells an operator to do about unexplained packs. Damage to the trees of a deleted
// disk can leave one, and in these small repositories one pack is more than 5%. A stop for another writer is never right.
func (s *rot) acceptUnexplained() {
	_ = s.try("a", "", func(ctx context.Context, cl *client.Client) error {
		all, err := cl.Collections(ctx, "", "")
		for _, c := range all.Value {
			if c.Held && strings.Contains(c.Message, "packs are unreferenced") {
				_, err = cl.Collect(ctx, v1.CollectRequest{Region: c.Region, Store: c.Store, Accept: true})
				s.note("accepted unexplained garbage in %s/%s: %v", c.Region, c.Store, err)
				<-time.After(25 * time.Second)
			}
		}
		return err
	})
}
