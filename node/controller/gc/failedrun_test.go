package gc

import (
	"context"
	"io"
	"slices"
	"testing"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/schedule"
	"loggia/testing/harness/faults"
	"loggia/transfer/serve/servetest"
)

func TestFailedRunRemovesItsPacksAndIsRepeated(t *testing.T) {
	for name, fault := range map[string]faults.Rule{
		"a full store":      {Op: faults.Put, Contains: "/i/", Err: blobstore.ErrFull},
		"an internal error": {Op: faults.Put, Contains: "/g/", Err: blobstore.ErrUnavailable},
		"a lost response":   {Op: faults.Put, Contains: "/p/", Err: blobstore.ErrUnavailable, Late: true},
		"a failed listing":  {Op: faults.List, Err: blobstore.ErrUnavailable},
	} {
		t.Run(name, func(t *testing.T) {
			r := aged(t)
			before := r.packs()
			fault.Count = 1
			r.Faults.Add(fault)
			r.step()
			if added := r.packs(before...); len(added) > 0 {
				t.Fatalf("the store has %q after %+v", added, r.Row().Last)
			}
			if r.Row().Condemned != nil {
				r.step()
			}
			last := r.run()
			if last.Obstacle == gallery.DefragmentPostponed { // a run that follows a stopped one only deletes
				last = r.run()
			}
			if last.Defragmented == 0 {
				t.Errorf("after the fault: %+v", last)
			}
			r.check()
		})
	}
}

// refusesCondemn fails a Condemn without committing it.
type refusesCondemn struct {
	*harness
	refuse func() error
}

func (r refusesCondemn) Report(ctx context.Context, c command.Command) (command.Result, error) {
	if _, ok := c.(*command.RepositoryCondemn); ok {
		return command.Result{}, r.refuse()
	}
	return r.harness.Report(ctx, c)
}

// flipFrames corrupts the first three quarters of a pack, since the live half of its frames may come first or last.
func (r *harness) flipFrames(key string) {
	body, err := r.Faults.Get(r.T.Context(), key, 0, -1)
	r.Must(err)
	defer body.Close()
	data, err := io.ReadAll(body)
	r.Must(err)
	for at := 100; at < len(data)/4*3; at += 4 << 10 {
		data[at] ^= 1
	}
	r.Must(r.Faults.Put(r.T.Context(), key, data))
}

func TestFailedRunKeepsPacksThatMayBeNeeded(t *testing.T) {
	for name, refuse := range map[string]func(r *harness, old string) error{
		"the proposal may still be committed": func(*harness, string) error { return gallery.ErrUnknownOutcome },
		"the original is lost":                func(r *harness, old string) error { r.flipFrames(old); return gallery.ErrNotAllowed },
	} {
		r := halfDead(t)
		old, _ := r.Objects("p/")
		r.o.Reports = refusesCondemn{r, func() error { return refuse(r, old[0]) }}
		err := r.Loop.step(t.Context(), r.Key, r.o.Log)
		if now, _ := r.Objects("p/"); err == nil || slices.Equal(now, old) {
			t.Errorf("%s: the copy is gone after %v", name, err)
		}
	}
}

// Half of each pack is garbage. Runs follow each other until that is freed.
func TestUnknownCapacityIsUsedInSteps(t *testing.T) {
	const disks = 12
	r := newHarness(t)
	r.maxGrowth = unknownCapacityGrowth
	random := servetest.Random(t)
	for n := 1; n <= disks; n++ {
		d := make(servetest.Disk, 256<<10)
		for i := range d {
			d[i] = byte(random.Uint32())
		}
		r.Publish(n, d)
		r.Publish(disks+n, d[:len(d)/2], r.Disks[n].Root)
		r.Remove(n)
	}
	for runs := 1; ; runs++ {
		_, before := r.Objects("")
		if last := r.run(); last.Written > before/10 || runs > disks {
			t.Fatalf("run %d, with %d bytes in the store: %+v", runs, before, last)
		}
		if due, _ := r.due(r.Row(), schedule.Beginning{}, false); due.After(r.Now.Add(grace)) {
			break
		}
	}
	if _, left := r.Objects("p/"); left > r.Row().Last.Live*10/9 {
		t.Errorf("%d bytes are left: %+v", left, r.Row().Last)
	}
	r.check()
}
