package gc

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/controllertest"
	"loggia/node/controller/schedule"
	"loggia/transfer/serve/servetest"
)

// removedReplica is a repository with the released copy of a version that remains in region a.
type removedReplica struct {
	*harness
	other gallery.ReplicaKey
	packs []string
}

func newRemovedReplica(t *testing.T) removedReplica {
	r := removedReplica{harness: newHarness(t)}
	d := servetest.Solid(servetest.Random(t), 256<<10)
	r.Publish(1, d)
	r.packs, _ = r.Objects("p/")
	r.other = r.publishInA(2, d)
	r.Remove(1) // its copy passes to the twin
	r.readBack()
	return r
}

func (r removedReplica) readBack() {
	r.Do(&command.ReplicaReadBack{Replica: r.other, Store: controllertest.Store(1), Began: r.Machine.View().Index()})
}

func (r removedReplica) setOtherStore(to gallery.StoreState) {
	r.Do(&command.StoreSetState{ID: controllertest.Store(1), State: to})
}

func (r removedReplica) sweepAfter(pause time.Duration, want error) {
	r.T.Helper()
	r.Now = r.Now.Add(pause)
	if err := r.Loop.step(r.T.Context(), r.Key, slog.New(slog.DiscardHandler)); !errors.Is(err, want) {
		r.T.Fatalf("got %v, want %v", err, want)
	}
}

func TestSweepNeedsARecentReadBack(t *testing.T) {
	r := newRemovedReplica(t)
	r.step()
	r.sweepAfter(grace, schedule.ErrLater)
	r.sweepAfter(time.Minute, schedule.ErrLater)
	r.readBack()
	r.sweepAfter(time.Hour, schedule.ErrLater)

	r.readBack()
	r.sweepAfter(time.Minute, nil)
	r.freed(r.packs)
}

func TestOutageDuringTheGracePeriodHoldsUpNoOtherGarbage(t *testing.T) {
	r := newRemovedReplica(t)
	r.Publish(3, servetest.Solid(servetest.Random(t), 1<<20)[512<<10:])
	r.Remove(3)
	r.step()
	r.setOtherStore(gallery.StoreUnavailable)
	r.sweepAfter(grace, nil)
	left, _ := r.Objects("p/")
	if last := r.Row().Last; len(left) != len(r.packs) || !strings.Contains(last.Message, "removed replicas stay") {
		t.Errorf("%q are left, want the kept copy %q: %+v", left, r.packs, last)
	}
	r.collectAll()
	if r.remaining(r.packs) != len(r.packs) {
		t.Error("the kept copy was deleted")
	}
}

func TestUnverifiableCopyHoldsUpNoOtherGarbage(t *testing.T) {
	r := newRemovedReplica(t)
	r.Publish(3, servetest.Solid(servetest.Random(t), 1<<20)[512<<10:])
	r.Remove(3)
	r.setOtherStore(gallery.StoreUnavailable)
	r.collectAll()
	left, _ := r.Objects("p/")
	if len(left) != len(r.packs) || r.remaining(r.packs) != len(r.packs) || len(r.Machine.View().KeptCopies()) != 1 {
		t.Errorf("%q are left, want the kept copy %q: %+v", left, r.packs, r.Row().Last)
	}
}

func TestFailedReadBackHoldsUpNoOtherGarbage(t *testing.T) {
	r := newRemovedReplica(t)
	r.Publish(3, servetest.Solid(servetest.Random(t), 1<<20)[512<<10:])
	r.Remove(3)
	r.step()
	r.sweepAfter(grace, schedule.ErrLater)
	r.Do(&command.ReplicaReadBack{Replica: r.other, Store: controllertest.Store(1), Began: r.Machine.View().Index(), Failed: true})
	r.sweepAfter(time.Minute, nil)
	left, _ := r.Objects("p/")
	if last := r.Row().Last; len(left) != len(r.packs) || r.remaining(r.packs) != len(r.packs) || !strings.Contains(last.Message, "removed replicas stay") {
		t.Errorf("%q are left, want the kept copy %q: %+v", left, r.packs, last)
	}

	r.readBack()
	r.step()
	r.sweepAfter(grace, schedule.ErrLater)
	r.readBack()
	r.sweepAfter(time.Minute, nil)
	r.freed(r.packs)
}
