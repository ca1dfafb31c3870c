package gc

import (
	"bytes"
	"strings"
	"testing"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/testing/harness/faults"
	"loggia/transfer/serve/servetest"
)

const agedBuilds = 8

// aged returns a repository whose latest version is scattered.
func aged(t *testing.T) *harness {
	r := newHarness(t)
	d := servetest.Solid(servetest.Random(t), 1<<20)
	r.Publish(1, d)
	for n := 2; n <= agedBuilds; n++ {
		d = bytes.Clone(d)
		d[(n-1)*len(d)/agedBuilds]++
		r.Publish(n, d, r.Disks[n-1].Root)
	}
	return r
}

// run performs a collection with its sweep, and returns the report.
func (r *harness) run() gallery.Collection {
	r.T.Helper()
	if r.step(); r.Row().Condemned != nil {
		r.step()
	}
	return *r.Row().Last
}

func (r *harness) wantSkip() {
	r.T.Helper()
	r.run()
	if last := r.run(); !strings.Contains(last.Message, "nothing has changed") || last.Defragmented > 0 {
		r.T.Fatalf("the run was not skipped: %+v", last)
	}
}

func TestLatestIsDefragmented(t *testing.T) {
	r := aged(t)
	r.Do(&command.RepositoryAsk{Region: "b", DryRun: true})
	dry := r.run()
	if last := r.run(); dry.Written > 0 || dry.Defragmented == 0 || last.Defragmented != dry.Defragmented || last.Obstacle != "" {
		t.Errorf("the dry run: %+v, and then %+v", dry, last)
	}
	r.check()
	r.wantSkip()
}

func TestMovedChannelIsAChange(t *testing.T) {
	r := aged(t)
	r.Publish(agedBuilds+1, servetest.Solid(servetest.Random(t), 8<<10))
	if last := r.run(); last.Defragmented > 0 {
		t.Fatalf("a version that nothing names was rewritten: %+v", last)
	}
	r.wantSkip()
	named := controllertest.Version(agedBuilds).Ref
	r.Do(&command.ChannelSet{Image: named.ImageRef, Name: "stable", Version: &named.Version})
	if last := r.run(); last.Defragmented == 0 {
		t.Errorf("%+v", last)
	}
	r.check()
}

func TestDefragmentationCanBeTurnedOff(t *testing.T) {
	r := aged(t)
	r.o.Defragment = false
	if last := r.run(); last.Defragmented > 0 || last.Obstacle != gallery.DefragmentDisabled {
		t.Errorf("%+v", last)
	}
	r.wantSkip()
}

// The store has a quota that it does not report, or denies writes. Only the first is a lack of space.
func TestRefusedDefragmentationIsTriedAgainByTheNextRun(t *testing.T) {
	for refusal, want := range map[error]gallery.DefragmentObstacle{
		blobstore.ErrFull:      gallery.DefragmentNoSpace,
		blobstore.ErrForbidden: gallery.DefragmentPostponed,
	} {
		t.Run(string(want), func(t *testing.T) {
			r := aged(t)
			r.Faults.Add(faults.Rule{Op: faults.Put, Prefix: r.Repo.Keys.Prefix() + "p/", Err: refusal})
			for range 2 {
				last := r.run()
				if last.State != gallery.CollectionDone || last.Defragmented > 0 || last.Obstacle != want {
					t.Fatalf("%+v", last)
				}
			}
			r.Faults.Heal()
			if last := r.run(); last.Defragmented == 0 {
				t.Errorf("after the fault: %+v", last)
			}
			r.check()
		})
	}
}

func TestFailedDefragmentationDoesNotBlockDeletion(t *testing.T) {
	r := aged(t)
	r.Faults.Add(faults.Rule{Op: faults.Put, Prefix: r.Repo.Keys.Prefix() + "p/", Damage: true, Flip: 100})
	if last := r.run(); last.State != gallery.CollectionStopped || last.Defragmented > 0 {
		t.Fatalf("%+v", last)
	}
	r.Publish(agedBuilds+1, servetest.Solid(servetest.Random(t), 8<<10))
	r.Remove(agedBuilds + 1)
	if last := r.run(); last.State != gallery.CollectionDone || last.Obstacle != gallery.DefragmentPostponed || last.GarbageBytes == 0 {
		t.Errorf("the next run: %+v", last)
	}
	r.check()
}
