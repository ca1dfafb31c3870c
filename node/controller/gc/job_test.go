package gc

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/limit"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/testing/harness/faults"
	"loggia/transfer/collect"
	"loggia/transfer/serve/servetest"
)

// A replica completes between the mark and the Condemn, and relies on data that was marked as garbage. The state machine
// rejects the list, and the retry keeps that data.
func TestCompletedBeforeTheCondemn(t *testing.T) {
	r := newHarness(t)
	rnd := servetest.Random(t)
	d := servetest.NewDisk(rnd, 6<<20)
	r.Publish(1, d)
	base := r.Disks[1].Root
	needed, _ := r.Objects("p/")
	r.Publish(2, servetest.NewDisk(rnd, 3<<20))
	packs, _ := r.Objects("p/")
	r.Publish(3, servetest.NewDisk(rnd, 3<<20))
	r.Remove(1)
	r.Remove(2)

	var answers []error
	r.Before = func(c command.Command) {
		if _, ok := c.(*command.RepositoryCondemn); ok && len(answers) == 0 {
			r.Before = nil
			r.Publish(4, d, base) // as if it began before the delete
		}
	}
	r.After = func(c command.Command, err error) {
		if _, ok := c.(*command.RepositoryCondemn); ok {
			answers = append(answers, err)
		}
	}
	r.step()
	if len(answers) != 2 || !errors.Is(answers[0], gallery.ErrStaleRepository) || answers[1] != nil {
		t.Fatalf("the log answered %v", answers)
	}
	c := r.Row().Condemned
	if c == nil {
		t.Fatal("nothing is condemned")
	}
	list, err := collect.ReadList(t.Context(), r.Repo, c.Claim, c.List)
	r.Must(err)
	condemned := func(key string) bool { return list.Contains(key[len(r.Repo.Keys.Prefix()):]) }
	if slices.ContainsFunc(needed, condemned) || !slices.ContainsFunc(packs, condemned) {
		t.Error("the list has a pack that the new replica needs, or lacks the garbage")
	}
	r.check()
	r.step()
	if r.Row().Condemned != nil {
		t.Error("the collection has not ended")
	}
	r.check()
}

// If the list is lost, the sweep deletes nothing. The next run frees the listed packs without an operator.
func TestALostListEndsTheCollection(t *testing.T) {
	r := newHarness(t)
	rnd := servetest.Random(t)
	r.Publish(1, servetest.NewDisk(rnd, 8<<20))
	garbage, _ := r.Objects("p/")
	r.Publish(2, servetest.NewDisk(rnd, 2<<20))
	r.Remove(1)
	r.step()
	lists, _ := r.Objects("g/")
	r.Must(r.Faults.Delete(t.Context(), lists[0]))
	_, before := r.Objects("")
	r.step()
	if _, after := r.Objects(""); r.Row().Condemned != nil || after != before {
		t.Errorf("condemned %+v, from %d to %d bytes", r.Row().Condemned, before, after)
	}
	if last := r.Row().Last; last.State != gallery.CollectionStopped || last.Held() || !strings.Contains(last.Message, "missing") {
		t.Errorf("a run that deleted nothing reports %+v", last)
	}
	r.step()
	r.step()
	r.freed(garbage)
	r.check()
}

// keepsSegments commits a deletion list without its change of the index.
type keepsSegments struct{ *harness }

func (r keepsSegments) Report(ctx context.Context, c command.Command) (command.Result, error) {
	if condemn, ok := c.(*command.RepositoryCondemn); ok {
		condemn.Add, condemn.Remove = nil, nil
	}
	return r.harness.Report(ctx, c)
}

func TestListWithLiveObjectsEndsTheCollection(t *testing.T) {
	r := newHarness(t)
	rnd := servetest.Random(t)
	r.Publish(1, servetest.NewDisk(rnd, 1<<20))
	r.Publish(2, servetest.NewDisk(rnd, 1<<20))
	r.Remove(1)
	r.o.Reports = keepsSegments{r}
	r.step()
	r.o.Reports = r
	_, before := r.Objects("p/")
	r.step()
	if _, after := r.Objects("p/"); r.Row().Condemned != nil || after != before || r.Row().Last.State != gallery.CollectionStopped {
		t.Errorf("condemned %+v, from %d to %d bytes: %+v", r.Row().Condemned, before, after, r.Row().Last)
	}
	stopped := r.Row().Last.Claim
	if r.step(); r.Row().Last.Claim == stopped {
		t.Error("no further run has marked the repository")
	}
	r.check()
}

// neverDone fails the test if a commit shows the run as done. A crash could leave that state for good.
type neverDone struct{ *harness }

func (r neverDone) Report(ctx context.Context, c command.Command) (command.Result, error) {
	result, err := r.harness.Report(ctx, c)
	if r.Row().Last.State == gallery.CollectionDone {
		r.T.Errorf("the run is done after %T", c)
	}
	return result, err
}

// Refused deletes appear in the report, and do not block later collections.
func TestRefusedDeletesAreReported(t *testing.T) {
	r := newHarness(t)
	rnd := servetest.Random(t)
	r.Publish(1, servetest.NewDisk(rnd, 8<<20))
	garbage, _ := r.Objects("p/")
	r.Publish(2, servetest.NewDisk(rnd, 2<<20))
	r.Remove(1)
	r.step()
	r.Faults.Add(faults.Rule{Op: faults.Delete, Err: blobstore.ErrForbidden})
	r.o.Reports = neverDone{r}
	r.step()
	r.o.Reports = r
	if last := r.Row().Last; r.Row().Condemned != nil || last.State != gallery.CollectionStopped || last.Reason != gallery.CollectionStore || last.Held() || last.Message == "" {
		t.Errorf("condemned %+v, report %+v", r.Row().Condemned, last)
	}
	r.Faults.Heal()
	r.step()
	r.step()
	r.freed(garbage)
	r.check()
}

// If the live copy of duplicated data is damaged, the other copy is kept and an early scrub is scheduled.
func TestDamagedDuplicateIsReported(t *testing.T) {
	r := newHarness(t)
	d := servetest.NewDisk(servetest.Random(t), 4<<20)
	r.Publish(1, d)
	older, _ := r.Objects("p/")
	r.Publish(2, d)
	both, _ := r.Objects("p/")
	newer := slices.DeleteFunc(both, func(k string) bool { return slices.Contains(older, k) })
	r.Flip(newer[0])
	r.step()
	name := newer[0][strings.LastIndexByte(newer[0], '/')+1:]
	if c := r.Row().Checked; c == nil || !c.More || c.Found.Damaged != 1 || len(c.Damaged) != 1 || c.Damaged[0].String() != name {
		t.Errorf("checks stand at %+v, want %s", c, name)
	}
	if !r.Row().RepairQueued() {
		t.Error("no repair is queued")
	}
	if !strings.Contains(r.log.String(), newer[0]) {
		t.Error("the log does not name the pack")
	}
	if r.Row().Condemned != nil {
		r.step()
	}
	if left, _ := r.Objects("p/"); !slices.Contains(left, older[0]) {
		t.Error("the good copy is gone")
	}
	r.step() // a second run must not count it again
	if c := r.Row().Checked; c.Found.Damaged != 1 || len(c.Damaged) != 1 {
		t.Errorf("after the next run checks stand at %+v", c)
	}
}

// A duplicate that is already marked for deletion stays if the live copy is damaged during the grace period.
func TestSweepSparesWhatLaterDamageNeeds(t *testing.T) {
	r := newHarness(t)
	random := servetest.Random(t)
	d := servetest.Solid(random, 2<<20)
	r.Publish(1, d)
	older, _ := r.Objects("p/")
	r.Publish(2, d)
	both, _ := r.Objects("p/")
	r.Publish(3, servetest.Solid(random, 1<<20))
	r.Remove(3)
	r.step()
	list, err := collect.ReadList(t.Context(), r.Repo, r.Row().Condemned.Claim, r.Row().Condemned.List)
	r.Must(err)
	if !list.Contains(strings.TrimPrefix(older[0], r.Repo.Keys.Prefix())) {
		t.Fatal("the duplicate is not marked")
	}
	newer := both[1-slices.Index(both, older[0])]
	r.Flip(newer)
	object, err := r.Repo.Keys.Parse(newer)
	r.Must(err)
	r.Do(&command.ReplicaDamaged{Replica: r.Replica(1).Key, Store: r.Key.Store, Packs: []digest.Digest{object.ID}})
	r.step()
	if left, _ := r.Objects("p/"); !slices.Equal(left, both) || !strings.Contains(r.Row().Last.Message, older[0]) {
		t.Errorf("left %q, want %q; %+v", left, both, r.Row().Last)
	}
}

// A run and its sweep stay within the request rate.
func TestRequestsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate = 10 // per second
		r := newHarness(t)
		r.o.Rates = limit.Rates{Requests: rate}
		rnd := servetest.Random(t)
		r.Publish(1, servetest.NewDisk(rnd, 4<<20))
		r.Publish(2, servetest.NewDisk(rnd, 2<<20))
		r.Remove(1)
		for _, what := range []string{"run", "sweep"} {
			began, before := time.Now(), r.Faults.Calls(faults.Any)
			r.step()
			n, took := r.Faults.Calls(faults.Any)-before, time.Since(began)
			if least := time.Duration(n-1) * time.Second / rate; n < 5 || took < least {
				t.Errorf("%s: %d requests in %v, want %v at least", what, n, took, least)
			}
		}
		if r.Row().Last == nil {
			t.Error("nothing was swept")
		}
	})
}

// A replica completes before every Condemn, for as long as the state machine lets it.
func TestEndsBesideEndlessPublishes(t *testing.T) {
	r := newHarness(t)
	random := servetest.Random(t)
	r.Publish(1, servetest.Solid(random, 64<<10))
	garbage, _ := r.Objects("p/")
	r.Remove(1)
	published := 0
	r.Before = func(c command.Command) {
		if _, ok := c.(*command.RepositoryCondemn); ok && !r.Now.Before(r.Row().FencedUntil) {
			published++
			r.Publish(1+published, servetest.Solid(random, 64<<10))
		}
	}
	r.step()
	if published != unfencedAttempts || !r.Row().FencedUntil.IsZero() {
		t.Errorf("%d publishes, and a fence until %v", published, r.Row().FencedUntil)
	}
	r.step()
	r.freed(garbage)
	r.check()
}

func TestScheduledRunSkipsAnUnchangedRepository(t *testing.T) {
	r := newHarness(t)
	random := servetest.Random(t)
	r.Publish(1, servetest.Solid(random, 64<<10))
	r.Publish(2, servetest.Solid(random, 64<<10))
	marks := func() bool {
		r.step()
		skipped := strings.Contains(r.Row().Last.Message, "nothing has changed")
		if r.Row().Condemned != nil {
			r.step()
		}
		return !skipped
	}
	for _, c := range []struct {
		name   string
		change func()
	}{
		{"a publish", func() { r.Publish(3, servetest.Solid(random, 64<<10)) }},
		{"a delete", func() { r.Remove(1) }},
		{"a request", func() { r.Do(&command.RepositoryAsk{Region: "b"}) }},
		{"a new object", func() { r.Must(r.Faults.Put(t.Context(), r.Repo.Keys.Prefix()+"stray", []byte("x"))) }},
		{"a lost pack", func() {
			packs, _ := r.Objects("p/")
			r.Must(r.Faults.Delete(t.Context(), packs[0]))
		}},
	} {
		marks()
		marks()
		before := *r.Row().Last
		if marks() || r.Row().Last.State != gallery.CollectionDone || r.Row().Last.Live != before.Live || before.Live == 0 {
			t.Fatalf("before %s: %+v, then %+v", c.name, before, r.Row().Last)
		}
		if c.change(); !marks() {
			t.Errorf("the run after %s was skipped", c.name)
		}
	}
}

func TestLongRunShowsItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t)
		r.Publish(1, servetest.Solid(servetest.Random(t), 64<<10))
		r.Faults.Add(faults.Rule{Op: faults.List, Prefix: r.Repo.Keys.Prefix(), Delay: 10 * time.Second})
		var shown []gallery.RepositoryWork
		r.After = func(c command.Command, _ error) {
			if _, ok := c.(*command.RepositoryWorking); ok {
				shown = append(shown, *r.Row().Work)
			}
		}
		r.step()
		if len(shown) != 1 || shown[0].Phase != string(collect.Listing) || r.Row().Work != nil {
			t.Errorf("shown %+v, and afterwards %+v", shown, r.Row().Work)
		}
	})
}
