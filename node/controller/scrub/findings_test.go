package scrub

import (
	"errors"
	"io/fs"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/node/data/stores"
	"loggia/node/nodetest"
	"loggia/testing/harness/faults"
	"loggia/transfer/chunk"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// observed returns the repositories of a node that has nothing cached, and reports what its reads find.
func (r *harness) observed() *stores.RepositoryCache {
	queue := stores.NewDamageQueue(r.Machine, r, nodetest.Clock(r.Clock), slog.New(slog.DiscardHandler))
	repos := stores.NewRepositoryCache(stores.CacheOptions{Cache: r.T.TempDir(), Pool: r.Reads, Decoder: r.Decoder, Damage: queue})
	repos.Add(r.Key.Store, r.Faults)
	stop := r.Start(queue.Run)
	r.T.Cleanup(func() {
		stop()
		r.Must(repos.Close())
	})
	return repos
}

// readSilently reads chunks like a caller that ignores failures.
func (r *harness) readSilently(repos *stores.RepositoryCache, ids []chunk.ID) {
	defer synctest.Wait()
	view, err := repos.Open(r.T.Context(), r.Row())
	if err != nil {
		return
	}
	defer view.Release()
	for _, id := range ids {
		_, _ = view.Node(r.T.Context(), id)
	}
}

func TestAnyFailedReadQueuesARepair(t *testing.T) {
	forbid := func(r *harness, key string) {
		r.Faults.Add(faults.Rule{Op: faults.Get, Prefix: key, Err: errors.Join(blobstore.ErrForbidden, fs.ErrPermission)})
	}
	for _, kind := range []string{"p/", "m/", "i/"} {
		for name, damage := range map[string]func(*harness, string){
			"lost": (*harness).drop, "damaged": (*harness).Flip, "unreadable": forbid,
		} {
			t.Run(kind+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := sound(t)
					ids, repos := r.chunks(1), r.observed()
					damage(r, r.keys(kind)[0])
					r.readSilently(repos, ids)
					if !r.Row().RepairQueued() {
						t.Fatal("no repair is queued")
					}
					c := r.checker(1)
					c.o.Period = 0
					r.mustStep(c)
					if got := len(r.read(ids)); r.Row().Repair != nil || got != len(r.elsewhere) {
						t.Errorf("%d of %d chunks are readable after the repair %+v", got, len(r.elsewhere), r.Row().Repair)
					}
				})
			})
		}
	}
}

func TestAStoreOutageQueuesNoRepair(t *testing.T) {
	for name, outage := range map[string]faults.Rule{
		"lasting": {Err: blobstore.ErrUnavailable},
		"brief":   {Op: faults.Get, Contains: "/p/", Count: 1, Err: blobstore.ErrUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := sound(t)
				ids, repos := r.chunks(1), r.observed()
				r.Faults.Add(outage)
				r.readSilently(repos, ids)
				if r.Row().Repair != nil {
					t.Error("a repair is queued")
				}
			})
		})
	}
}

// Other regions read from a replica while it is being written. A scrub would not see its packs yet.
func TestAFindingInARunningReplicationWaitsForItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t)
		r.AddDisk(1)
		r.Do(&command.VersionPut{Version: controllertest.Version(1, "a", "b")})
		key := gallery.ReplicaKey{Disk: disk(1), Region: "b", Slot: 1}
		epoch := r.Do(&command.ReplicaClaim{Replica: key, Node: node(1), Lease: lease}).Value.(*command.ReplicaGranted).Replica.Claim.Epoch
		repo, err := r.observed().Repository(r.Key)
		r.Must(err)
		repo.Observer.ReadFailed(repo.Keys.Pack(pack.Data, epoch, chunk.ID{1}), 0, repository.ErrDamaged)
		time.Sleep(10 * time.Second)
		if r.Row().Repair != nil {
			t.Fatal("the finding was reported too early")
		}
		r.Do(&command.ReplicaRelease{Replica: key, Epoch: epoch})
		time.Sleep(10 * time.Second)
		if !r.Row().RepairQueued() {
			t.Error("the finding was dropped")
		}
	})
}

func TestVerifyQueuesARepairThatNoReplicaNeeds(t *testing.T) {
	for name, damage := range map[string]func(*harness){
		"a lost version record": func(r *harness) { r.drop(r.keys("v/")[0]) },
		"a cached segment":      func(r *harness) { r.Flip(r.keys("i/")[0]) },
		"a kept copy": func(r *harness) {
			moved := controllertest.Version(2, "a")
			moved.Disks[0].Disk = disk(1)
			r.Do(&command.VersionPut{Version: moved})
			r.Do(&command.VersionDelete{Ref: controllertest.Version(1).Ref})
			r.Flip(r.keys("p/")[0])
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := sound(t)
			c := r.checker(1)
			c.o.Period = 0
			damage(r)
			_, _, err := r.check(c, v1.CheckRequest{})
			r.Must(err)
			if !r.Row().RepairQueued() {
				t.Fatal("no repair is queued")
			}
			r.mustStep(c)
			found, _, err := r.check(c, v1.CheckRequest{})
			r.Must(err)
			if found["lost"]+found["damaged"] > 0 || r.Row().Repair != nil {
				t.Errorf("after the repair %+v, a scrub found %v", r.Row().Repair, found)
			}
		})
	}
}

// The first damage hides the second, which readers would meet once the repair has rewritten the index.
func TestACuredReplicaHasNoUnknownDamage(t *testing.T) {
	r, d := alone(t)
	c := r.checker(1)
	c.o.Period = 0
	data := r.keys("p/")[0]
	r.Flip(data)
	r.Flip(r.keys("m/")[0])
	r.dropCache()
	r.Do(&command.ReplicaDamaged{Replica: r.Replica(1).Key, Store: r.Key.Store})
	r.mustStep(c)
	r.wantDamaged(1)
	r.publish(2, d, false)
	for range 2 {
		if r.Replica(1).Damaged() {
			r.mustStep(c)
		}
	}
	r.wantHealthy(1)
	if r.listed(data) {
		t.Error("the index still lists the corrupt data pack")
	}
}
