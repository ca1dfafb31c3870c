package scrub

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/schedule"
	"loggia/node/data/stores"
	"loggia/testing/harness/faults"
	"loggia/transfer/collect"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// thorough returns a checker whose every pass reads everything.
func (r *harness) thorough() *Checker {
	c := r.checker(1)
	c.o.Period = day
	return c
}

// alone returns a harness with one disk that has no other replica.
func alone(t *testing.T) (*harness, servetest.Disk) {
	r, d := newHarness(t), servetest.Solid(servetest.Random(t), 2<<20)
	r.publish(1, d, false)
	return r, d
}

func TestRepairFetchesOnlyWhatIsNotIntact(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(r *harness, key string)
		most   int
	}{
		"a frame":       {(*harness).Flip, frame.DefaultTarget},
		"the directory": {func(r *harness, key string) { b := r.get(key); b[len(b)-30] ^= 1; r.put(key, b) }, 0},
		"truncated":     {func(r *harness, key string) { b := r.get(key); r.put(key, b[:len(b)-100<<10]) }, 2 * frame.DefaultTarget},
		"its reads fail": {func(r *harness, key string) {
			r.Faults.Add(faults.Rule{Op: faults.Get, Prefix: key, Err: blobstore.ErrUnavailable})
		}, 2 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			r := newHarness(t)
			r.publish(1, servetest.Solid(servetest.Random(t), 2<<20), true)
			key := r.keys("p/")[0]
			c.damage(r, key)
			if x := r.mustStep(r.thorough()); x.Repaired != 1 || r.listed(key) || !r.has(key) || r.fetched > c.most {
				t.Errorf("%+v, fetched %d bytes", x, r.fetched)
			}
			r.wantHealthy(1)
		})
	}
}

// A chunk that is intact nowhere costs only the disks that need it, and publishing it again cures them.
func TestChunkThatIsIntactNowhere(t *testing.T) {
	r, d := alone(t)
	key, before := r.keys("p/")[0], r.chunks(1)
	r.Flip(key)
	intact := r.read(before)
	other := slices.Clone(d)
	at := strings.Index(string(d), string(r.get(key)[200:232]))
	clear(other[max(0, at-1000) : at+1000])
	r.publish(2, other, false, r.Disks[1].Root)

	c := r.thorough()
	for range 2 {
		found, _, err := r.check(c, v1.CheckRequest{Repair: true})
		if err != nil || found["damaged"] != 2 || !r.listed(key) { // the pack, and the replica that was not repaired
			t.Fatalf("found %v, %v", found, err)
		}
		r.wantDamaged(1)
		r.wantHealthy(2)
	}
	if now := r.read(before); len(now) <= len(intact) {
		t.Errorf("%d chunks were readable, and now %d: those in the bad frame were not saved", len(intact), len(now))
	}
	r.publish(3, d, false, r.Disks[1].Root)
	if x := r.mustStep(c); x.Message != "" || r.listed(key) || r.Row().Repair != nil {
		t.Errorf("%+v", x)
	}
	r.wantHealthy(1)
}

// The second upload of an image can have another frame table than the first. It still cures a disk that has lost its trees,
// unless another replica has them.
func TestLostTableIsReplacedByPublishingAgain(t *testing.T) {
	for _, other := range []bool{false, true} {
		r, base := alone(t)
		d, before := slices.Concat(base[100<<10:], servetest.Solid(servetest.Random(t), 1<<20)), r.keys("m/")
		r.publish(2, d, other, r.Disks[1].Root)
		clear(r.elsewhere) // region a is unreachable
		for _, key := range r.keys("m/") {
			if !slices.Contains(before, key) {
				r.drop(key)
			}
		}
		r.dropCache()
		c := r.thorough()
		r.mustStep(c)
		r.wantDamaged(2)
		r.publish(3, d, false)
		lost := r.Disks[2].Table
		if r.Disks[3].Table == lost {
			t.Fatal("the uploads have the same table")
		}
		x := r.mustStep(c)
		if now := r.Machine.View().Disk(disk(2)).Table; (now == lost) != other || r.Replica(2).Damaged() != other || (x.Message != "") != other {
			t.Errorf("another replica: %t; the table is kept: %t; %+v", other, now == lost, x)
		}
	}
}

// An unreadable tree may need any chunk of a bad pack, but not one that an intact pack has too.
func TestReplacedPackLeavesBesideALostTree(t *testing.T) {
	for _, spoil := range []func(*harness, string){(*harness).drop, func(r *harness, key string) { r.Flip(key) }} {
		r, d := alone(t)
		key, trees := r.keys("p/")[0], r.keys("m/")
		r.publish(2, servetest.Solid(servetest.Random(t), 1<<20), false)
		for _, tree := range r.keys("m/") {
			if !slices.Contains(trees, tree) {
				r.drop(tree)
			}
		}
		spoil(r, key)
		r.dropCache()
		c := r.thorough()
		r.mustStep(c)
		if !r.listed(key) {
			t.Fatal("the pack has left the index without a replacement")
		}
		r.publish(3, d, false)
		r.mustStep(c)
		if r.listed(key) || r.Replica(1).Damaged() || !r.Replica(2).Damaged() {
			t.Errorf("listed: %t; damaged: %t and %t", r.listed(key), r.Replica(1).Damaged(), r.Replica(2).Damaged())
		}
	}
}

// A pack stays in the index until its replacement has been read.
func TestPackStaysIfItsReplacementIsUnreadable(t *testing.T) {
	r := sound(t)
	key := r.keys("p/")[0]
	r.Flip(key)
	r.Faults.Add(faults.Rule{Op: faults.Put, Prefix: r.Repo.Keys.Prefix() + "p/", Damage: true, Flip: 50})
	c := r.thorough()
	if x := r.mustStep(c); !x.Failed || !r.listed(key) {
		t.Fatalf("%+v", x)
	}
	r.wantDamaged(1)
	r.Faults.Heal()
	r.mustStep(c)
	r.wantHealthy(1)
}

// The duplicate that would replace a damaged pack is read first, although no scrub has reached it.
func TestUnreadDuplicateReplacesNothing(t *testing.T) {
	r, d := alone(t)
	older := r.keys("p/")[0]
	r.publish(2, append(slices.Clone(d), servetest.Solid(servetest.Random(t), 1<<20)...), false)
	newer := slices.DeleteFunc(r.keys("p/"), func(k string) bool { return k == older })[0]
	b := r.get(older)
	b[len(b)-30] ^= 1 // its directory
	r.put(older, b)
	b = r.get(newer)
	b[strings.Index(string(b), string(d[1000:1032]))] ^= 1 // a chunk that both disks have
	r.put(newer, b)
	object, err := r.Repo.Keys.Parse(older)
	r.Must(err)
	r.Do(&command.RepositoryDoubt{Repository: r.Key, Packs: &[]digest.Digest{object.ID}})
	c := r.checker(1)
	c.o.Period = 0
	if x := r.mustStep(c); x.Found.Damaged != 2 || x.Message != "" {
		t.Errorf("%+v", x)
	}
	r.wantHealthy(1)
	r.wantHealthy(2)
}

func TestIndexIsRebuiltFromPacks(t *testing.T) {
	for name, damage := range map[string]func(*harness, string){"lost": (*harness).drop, "damaged": (*harness).Flip} {
		t.Run(name, func(t *testing.T) {
			r, _ := alone(t)
			packs, size := r.Objects("p/")
			for _, key := range r.keys("i/") {
				damage(r, key)
			}
			r.dropCache()
			if x := r.mustStep(r.thorough()); x.Repaired != 1 || x.Message != "" {
				t.Errorf("%+v", x)
			}
			r.wantHealthy(1)
			if _, now := r.Objects("p/"); now != size || !r.listed(packs[0]) {
				t.Errorf("the packs had %d bytes, and now %d", size, now)
			}
		})
	}
}

// Objects that were missing are used again, whether or not the index survived.
func TestObjectsThatReturnAreUsed(t *testing.T) {
	for _, cached := range []bool{true, false} {
		r, _ := alone(t)
		chunks := r.chunks(1)
		if !cached {
			r.dropCache()
		}
		restore := r.hide(r.keys("")...)
		r.Do(&command.RepositoryDoubt{Repository: r.Key})
		c := r.thorough()
		r.mustStep(c)
		r.wantDamaged(1)
		if r.Row().Unsure || r.missing(chunks) != len(chunks) {
			t.Fatalf("cached %t: writers rely on missing packs", cached)
		}
		restore()
		r.mustStep(c)
		r.wantHealthy(1)
	}
}

// An earlier release has unindexed a damaged pack, and marked it for deletion.
func TestRepairCopiesOutOfMarkedPacks(t *testing.T) {
	r, _ := alone(t)
	chunks, live := r.chunks(1), r.Row().Segments
	var keys []string
	for _, key := range append(r.keys("p/"), r.keys("m/")...) {
		keys = append(keys, strings.TrimPrefix(key, r.Repo.Keys.Prefix()))
	}
	list := collect.NewList(keys).Encode()
	claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(2), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
	r.put(r.Repo.Keys.Condemned(claim, digest.Of(list)), list)
	r.Do(&command.RepositoryCondemn{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim, List: digest.Of(list), Marked: r.Entries(),
		Remove: []digest.Digest{live[0].ID}})
	r.Do(&command.RepositoryRelease{Repository: r.Key, Claim: claim})
	r.Do(&command.ReplicaMarkLost{Replica: r.Replica(1).Key, Reason: gallery.ReasonDamaged})

	c := r.checker(1)
	c.o.Period = 0
	r.mustStep(c)
	for _, key := range keys {
		r.drop(r.Repo.Keys.Prefix() + key)
	}
	if n := r.missing(chunks); n > 0 || len(r.read(chunks)) == 0 {
		t.Errorf("%d chunks were not saved", n)
	}
}

// More bad packs than the state can list are all found, and no writer relies on any of them meanwhile.
func TestMoreDamageThanTheStateLists(t *testing.T) {
	r, rnd := newHarness(t), servetest.Random(t)
	const disks = gallery.MaxDamaged + 6
	for n := range disks {
		r.publish(n, servetest.Solid(rnd, 16<<10), true)
	}
	for _, key := range r.keys("p/") {
		r.Flip(key)
	}
	c := r.checker(1)
	c.o.Period = 0
	_, _, err := r.check(c, v1.CheckRequest{})
	r.Must(err)
	for n := range disks {
		if r.wantDamaged(n); r.missing(r.chunks(n)) != len(r.chunks(n)) {
			t.Fatalf("writers rely on disk %d", n)
		}
	}
	if x := r.mustStep(c); x.Repaired != disks {
		t.Fatalf("%+v", x)
	}
	for n := range disks {
		r.wantHealthy(n)
	}
}

// A repair yields the lease to an operator's garbage collection, but not to one that cannot run.
func TestRepairYields(t *testing.T) {
	for _, off := range []bool{false, true} {
		r := sound(t)
		key := r.keys("p/")[0]
		r.Flip(key)
		r.Do(&command.ClusterSetCollection{Off: off})
		c := r.thorough()
		r.Now = r.Now.Add(day)
		r.Before = func(cmd command.Command) {
			if _, ok := cmd.(*command.ReplicaDamaged); ok {
				r.Before = nil
				r.Do(&command.RepositoryAsk{Region: "b"})
			}
		}
		if x, err := r.step(c); errors.Is(err, schedule.ErrLater) == off || x.Found.Damaged != 1 || r.listed(key) == off {
			t.Errorf("garbage collection off %t: %+v, %v", off, x, err)
		}
	}
}

// unlist rewrites the segments that list one of the packs, without those packs.
func (r *harness) unlist(claim uint64, packs map[index.Pack]bool) {
	ctx := r.T.Context()
	view, err := r.Repo.Open(ctx, stores.Refs(r.Row().Segments))
	r.Must(err)
	defer view.Close()
	var which []int
	r.Must(view.Packs(func(segment int, p index.Pack, _ *pack.Directory) error {
		if packs[p] && !slices.Contains(which, segment) {
			which = append(which, segment)
		}
		return nil
	}))
	if len(which) == 0 {
		return
	}
	w, err := r.Repo.NewWriter(ctx, repository.WriterOptions{Epoch: claim, Pool: r.Packs, Encoder: r.Encoder})
	r.Must(err)
	defer w.Close()
	add, remove, err := w.Rewrite(ctx, view, which, func(p index.Pack) bool { return !packs[p] })
	r.Must(err)
	r.Do(&command.RepositoryCompact{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim, Add: stores.Segments(add), Remove: remove})
}

// Two repairs can write the same pack of tree nodes. A damaged copy of it must not hide damage further down the tree.
func TestDamageBelowADuplicatedNode(t *testing.T) {
	for _, damaged := range []int{2, 3} { // either copy
		r := sound(t)
		c, root, original := r.thorough(), r.Disks[1].Root, map[index.Pack]bool{}
		var below []digest.Digest
		view, err := r.Repos.Open(t.Context(), r.Row())
		r.Must(err)
		for _, id := range r.chunks(1) {
			if loc, _, _ := view.Lookup(id); loc.In().Kind == pack.Nodes && id != root {
				below, original[loc.In()] = append(below, id), true
			}
		}
		view.Release()
		for _, ids := range [][]digest.Digest{below, {root}, {root}} {
			j := newJob(c, r.Key, r.Repo, discardEvent)
			r.Must(j.claimed(t.Context(), func(ctx context.Context, claim uint64) error {
				w, err := r.Repo.NewWriter(ctx, repository.WriterOptions{Epoch: claim, Pool: r.Packs, Encoder: r.Encoder})
				r.Must(err)
				defer w.Close()
				framer := repository.Framer{Writer: w, Encoder: r.Encoder}
				for _, id := range ids {
					r.Must(framer.Add(ctx, pack.Nodes, id, r.elsewhere[id]))
				}
				r.Must(framer.Flush(ctx))
				add, err := w.Segment(ctx)
				r.Must(err)
				r.Do(&command.RepositoryCompact{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim, Add: stores.Segments(add)})
				r.unlist(claim, original)
				return nil
			}))
		}
		keys := r.keys("m/") // the original, and the three packs above
		r.drop(keys[0])
		for _, key := range []string{keys[1], keys[damaged]} {
			r.put(key, make([]byte, len(r.get(key))))
		}
		r.dropCache()
		if x := r.mustStep(c); x.Message != "" {
			t.Errorf("%+v", x)
		}
		r.wantHealthy(1)
	}
}

// A repair that yields has not asked all sources, so it must not say that the data is lost.
func TestInterruptedRepairClaimsNoLoss(t *testing.T) {
	r := sound(t)
	r.Flip(r.keys("p/")[0])
	c := r.thorough()
	r.Before = func(cmd command.Command) {
		if _, ok := cmd.(*command.ReplicaDamaged); ok {
			r.Before = nil
			c.busy.Store(true)
		}
	}
	r.Now = r.Now.Add(day)
	x, err := r.step(c)
	_, status := r.Machine.View().ReplicaFault(r.Replica(1))
	if shown := x.Message + "; " + status; !errors.Is(err, errYield) || x.Message == "" || strings.Contains(shown, "no reachable store") {
		t.Errorf("%v: %s", err, shown)
	}
	r.wantDamaged(1)
	c.busy.Store(false)
	r.mustStep(c)
	r.wantHealthy(1)
}
