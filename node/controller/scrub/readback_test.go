package scrub

import (
	"testing"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/node/controller/controllertest"
	"loggia/testing/harness/faults"
	"loggia/transfer/serve/servetest"
)

// leaveRegionA removes region a from a version, so that its copy there is kept.
func (r *harness) leaveRegionA(n int) {
	r.Do(&command.VersionPut{Version: controllertest.Version(n, "b"), AllowRemoval: true})
}

// readBack runs one step, and returns how many copies are still kept.
func (r *harness) readBack() int {
	b := &readBacks{Checker: r.checker(1), intact: map[storedPack]uint64{}}
	b.step(r.T.Context(), r.Machine.View())
	return len(state.Custody(r.Machine.View()).Kept())
}

func TestReadBackFindsDamage(t *testing.T) {
	for _, kind := range []string{"p/", "m/"} {
		for name, damage := range map[string]func(*harness, string){"lost": (*harness).drop, "damaged": (*harness).Flip} {
			t.Run(kind+name, func(t *testing.T) {
				r := sound(t)
				damage(r, r.keys(kind)[0])
				r.leaveRegionA(1)
				for attempt := range 2 {
					if r.readBack() != 1 {
						t.Fatalf("read-back %d released the only good copy", attempt+1)
					}
				}
				r.wantDamaged(1)
				r.mustStep(r.checker(1))
				r.wantHealthy(1)
				if r.readBack() != 0 {
					t.Error("the copy is still kept")
				}
			})
		}
	}
}

// A read-back writes nothing, and reads a pack once for all disks that share it.
func TestReadBackIsShared(t *testing.T) {
	reads := func(disks int) int {
		r, d := newHarness(t), servetest.NewDisk(servetest.Random(t), 2<<20)
		r.publish(0, d, true)
		for n := 1; n < disks; n++ {
			r.publish(n, d, true, r.Disks[0].Root)
		}
		for n := range disks {
			r.leaveRegionA(n)
		}
		r.Faults.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrFull})
		before := r.Faults.Calls(faults.Get)
		if kept := r.readBack(); kept != 0 {
			t.Fatalf("%d copies are kept", kept)
		}
		return r.Faults.Calls(faults.Get) - before
	}
	if one, many := reads(1), reads(8); many > one {
		t.Errorf("%d reads for 1 disk, and %d for 8 with the same content", one, many)
	}
}

// A store outage proves nothing, for or against the replica.
func TestReadBackWaitsForTheStore(t *testing.T) {
	r := sound(t)
	r.leaveRegionA(1)
	r.Faults.Add(faults.Rule{Err: blobstore.ErrUnavailable})
	if r.readBack() != 1 || r.Replica(1).Damaged() {
		t.Error("the outage was taken for a result")
	}
}
