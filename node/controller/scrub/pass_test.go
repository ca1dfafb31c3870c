package scrub

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/schedule"
	"loggia/node/nodetest"
	"loggia/testing/harness/faults"
	"loggia/transfer/scrub"
	"loggia/transfer/serve/servetest"
)

// step runs one pass.
func (r *harness) step(c *Checker) (*gallery.Check, error) {
	err := c.pass(r.T.Context(), r.Key, slog.New(slog.DiscardHandler))
	if row := r.Row(); row.Claim != nil || c.o.Claims.Active() {
		r.T.Helper()
		r.T.Errorf("a claim is left: %v", row.Claim)
	}
	if r.Row().Checked == nil {
		return &gallery.Check{}, err
	}
	return r.Row().Checked, err
}

func (r *harness) mustStep(c *Checker) *gallery.Check {
	r.T.Helper()
	r.Now = r.Now.Add(day)
	x, err := r.step(c)
	r.Must(err)
	return x
}

func TestDue(t *testing.T) {
	r := newHarness(t)
	c := r.checker(1)
	began := r.Now
	for name, tc := range map[string]struct {
		row  gallery.Repository
		busy bool
		want time.Duration // latest due time after began; negative: never
	}{
		"never checked":                         {row: gallery.Repository{}, want: firstScrubDelay},
		"checked":                               {row: gallery.Repository{Checked: &gallery.Check{Ended: began.Add(time.Hour)}}, want: time.Hour + day},
		"after a recovery":                      {row: gallery.Repository{Unsure: true}, want: 0},
		"after a recovery and a failed reindex": {row: gallery.Repository{Unsure: true, Checked: &gallery.Check{Ended: began, Failed: true}}, want: reindexRetryDelay},
		"stopped early":                         {row: gallery.Repository{Checked: &gallery.Check{Ended: began, More: true}}, want: resumeDelay},
		"failed":                                {row: gallery.Repository{Checked: &gallery.Check{Ended: began, Failed: true}}, want: retryDelay},
		"another node holds the lease":          {row: gallery.Repository{Claim: &gallery.Claim{Node: node(2)}}, want: -1},
		"own lease from before a restart":       {row: gallery.Repository{Claim: &gallery.Claim{Node: node(1)}}, want: firstScrubDelay},
		"an operator's scrub is running":        {row: gallery.Repository{}, busy: true, want: -1},
	} {
		c.busy.Store(tc.busy)
		at, ok := c.due(&tc.row, schedule.Beginning{Stored: began})
		if late := at.Sub(began.Add(tc.want)); ok != (tc.want >= 0) || ok && (late > 0 || late < -day/10) {
			t.Errorf("%s: due %v %v, want %v", name, at.Sub(began), ok, tc.want)
		}
	}
	c.busy.Store(false)
	c.o.Period = 0
	if _, ok := c.due(&gallery.Repository{}, schedule.Beginning{}); ok {
		t.Error("due although scheduled scrubs are disabled")
	}
}

// Restarting every 30 minutes does not delay a repository's first scrub.
func TestRestartsDoNotPostponeScrub(t *testing.T) {
	r := newHarness(t)
	r.publish(1, servetest.NewDisk(servetest.Random(t), 1<<20), true)
	first := r.Now
	for r.Row().Checked == nil && r.Now.Before(first.Add(day)) {
		c := r.checker(1)
		for end := r.Now.Add(firstScrubDelay / 2); r.Row().Checked == nil && r.Now.Before(end); r.Now = r.Now.Add(time.Minute) {
			if _, err := r.step(c); err != nil && !errors.Is(err, schedule.ErrLater) {
				t.Fatal(err)
			}
		}
	}
	if took := r.Now.Sub(first); took > firstScrubDelay+2*time.Minute {
		t.Errorf("the first check came after %s", took)
	}
}

// The passes of a cycle read every pack once within the period, on whichever node they run. Then the next cycle begins.
func TestCycleReadsEveryPack(t *testing.T) {
	r := newHarness(t)
	rnd := servetest.Random(t)
	for n := range 6 { // each disk gets its own packs
		r.publish(n, servetest.NewDisk(rnd, 128<<10), true)
	}
	first := r.Now
	whole := r.countPacksToRead()
	var read, pass int64
	for pass = 1; ; pass++ {
		x := r.mustStep(r.checker(int(1 + pass%2))) // a fresh Checker each time
		read += x.ReadPacks
		if x.Found.Bad() > 0 || x.Packs < whole {
			t.Fatalf("turn %d: %+v", pass, x)
		}
		if x.Finished == 1 {
			if x.Cursor != 0 || !x.Whole.Equal(r.Now) || !x.Round.Equal(r.Now) {
				t.Errorf("the end of a round left %+v", x)
			}
			break
		}
		if pass > 10 {
			t.Fatalf("after %d turns: %+v", pass, x)
		}
	}
	if took := r.Now.Sub(first); took > 10*day || read != whole {
		t.Errorf("a round of %d turns took %v and read %d of %d packs", pass, took, read, whole)
	}
	if x := r.mustStep(r.checker(1)); x.Cursor == 0 || x.Finished != 1 {
		t.Errorf("the next round began with %+v", x)
	}
}

// countPacksToRead returns the number of packs that a full scrub reads.
func (r *harness) countPacksToRead() int64 {
	r.T.Helper()
	c := r.checker(1)
	repo, err := c.repository(r.Key, c.o.Requested)
	r.Must(err)
	j := newJob(c, r.Key, repo, discardEvent)
	var last scrub.Progress
	j.onProgress = func(p scrub.Progress) { last = p }
	r.Must(j.scrub(r.T.Context()))
	return last.ReadPacks
}

// Damage is found within one cycle, and repaired if another complete replica exists (D9). Every pass reads the trees.
func TestCycleRepairsDamage(t *testing.T) {
	for kind, turns := range map[string]int{"p/": 10, "m/": 1} {
		t.Run(kind, func(t *testing.T) {
			r := sound(t)
			c := r.checker(1)
			chunks, key := r.chunks(1), r.keys(kind)[0]
			r.Flip(key)
			for pass := 1; ; pass++ {
				x := r.mustStep(c)
				if x.Repaired == 1 {
					if x.Found.Damaged != 1 || !x.LastBad.Equal(r.Now) || len(x.Damaged) != 0 || r.listed(key) || r.missing(chunks) > 0 {
						t.Errorf("the turn that repaired: %+v", x)
					}
					r.wantHealthy(1)
					break
				}
				if x.Finished > 0 || pass == turns {
					t.Fatalf("it was not found after %d turns: %+v", pass, x)
				}
			}
			if x := r.mustStep(c); x.Found.Bad() != 0 || x.Repairs != 1 || x.Repaired != 0 {
				t.Errorf("the next turn: %+v", x)
			}
		})
	}
}

// Every pass checks existence and size.
func TestLostPackIsFoundByNextPass(t *testing.T) {
	r := sound(t)
	r.drop(r.keys("p/")[0])
	if x := r.mustStep(r.checker(1)); x.Found.Lost != 1 || x.Repaired != 1 {
		t.Errorf("%+v", x)
	}
}

// A repair removes nothing from a disk's last replica, and every pass reports its damage until that is fixed (D11).
func TestLastReplicaIsKept(t *testing.T) {
	r := newHarness(t)
	rnd := servetest.Random(t)
	r.publish(1, servetest.NewDisk(rnd, 2<<20), false)
	mine := r.keys("p/")[0]
	r.publish(2, servetest.NewDisk(rnd, 2<<20), true)
	var other string
	for _, k := range r.keys("p/") {
		o, err := r.Repo.Keys.Parse(k)
		r.Must(err)
		if m, _ := r.Repo.Keys.Parse(mine); o.Epoch != m.Epoch {
			other = k
		}
	}
	c := r.checker(1)
	c.o.Period = day // every pass reads everything
	r.Flip(mine)
	r.Flip(other)
	x := r.mustStep(c)
	if x.Found.Damaged != 2 || x.Repaired != 1 || len(x.Damaged) != 1 || x.Message == "" || x.Failed {
		t.Fatalf("%+v", x)
	}
	if !r.Replica(1).Damaged() || r.Replica(2).Damaged() || !r.listed(mine) || r.listed(other) {
		t.Fatalf("the only copy is %s and listed %t, the other %s and listed %t", r.Replica(1).State, r.listed(mine), r.Replica(2).State, r.listed(other))
	}
	c.o.Period = 1000 * day // a pass reads almost nothing
	r.mustStep(c)
	x = r.mustStep(c)
	if x.Found.Damaged != 1 || x.Repaired != 0 || len(x.Damaged) != 1 {
		t.Errorf("the next turn: %+v", x)
	}
	r.Flip(mine) // undo the damage
	if x = r.mustStep(c); x.Found.Bad() != 0 || len(x.Damaged) != 0 || x.Message != "" {
		t.Errorf("after the damage is undone: %+v", x)
	}
	r.wantHealthy(1)
}

// A last replica's damaged pack leaves the index if an intact pack has its chunks (D9). If a chunk is damaged in both,
// both stay (D11).
func TestLastReplicaWithDuplicatePack(t *testing.T) {
	for name, both := range map[string]bool{"the other is sound": false, "both are damaged": true} {
		t.Run(name, func(t *testing.T) {
			r := newHarness(t)
			d := servetest.Solid(servetest.Random(t), 2<<20)
			damage := func(key string) { // the same chunk in any pack
				b := r.get(key)
				b[bytes.Index(b, d[1000:1032])] ^= 1
				r.put(key, b)
			}
			r.publish(1, d, false)
			older := r.keys("p/")
			r.Live = nil // hide the first publish from the second
			r.publish(2, d, false)
			newer := slices.DeleteFunc(r.keys("p/"), func(k string) bool { return slices.Contains(older, k) })
			if len(older) != 1 || len(newer) != 1 {
				t.Fatalf("packs %q and %q", older, newer)
			}
			c := r.checker(1)
			c.o.Period = day // every pass reads everything
			damage(newer[0]) // lookups find this one first
			want := gallery.CheckCounts{Damaged: 1}
			if both {
				damage(older[0])
				want.Damaged = 2
			}
			x := r.mustStep(c)
			if x.Found.Damaged != want.Damaged || x.Repaired != 0 || (len(x.Damaged) > 0) != both || x.Failed {
				t.Errorf("%+v", x)
			}
			if !r.Replica(1).Whole() || !r.Replica(2).Whole() || r.listed(newer[0]) != both || !r.listed(older[0]) {
				t.Errorf("the copies are %s and %s, the packs are listed %t and %t", r.Replica(1).State, r.Replica(2).State, r.listed(newer[0]), r.listed(older[0]))
			}
			if x = r.mustStep(c); (len(x.Damaged) > 0) != both || both != (x.Found.Damaged > 0) {
				t.Errorf("the next turn: %+v", x)
			}
		})
	}
}

// A damaged pack of tree nodes is replaced in the same way as one of data.
func TestDamagedTreePackIsReplaced(t *testing.T) {
	r := newHarness(t)
	d := servetest.NewDisk(servetest.Random(t), 2<<20)
	r.publish(1, d, false)
	chunks, list := r.chunks(1), r.keys("m/")[0]
	r.Flip(list)
	c := r.checker(1)
	c.o.Period = day
	if x := r.mustStep(c); x.Found.Damaged != 1 || len(x.Damaged) != 1 || !r.listed(list) || r.missing(chunks) == 0 {
		t.Fatalf("%+v", x)
	}
	r.publish(2, d, true)
	if x := r.mustStep(c); len(x.Damaged) != 0 || x.Message != "" || !r.Replica(1).Whole() || r.listed(list) || r.missing(chunks) != 0 {
		t.Errorf("the next turn: %+v", x)
	}
}

// With repair disabled, every pass reports the loss and marks the replica.
func TestReportsWithoutRepair(t *testing.T) {
	r := sound(t)
	r.drop(r.keys("p/")[0])
	c := r.checker(1)
	c.o.Repair = false
	for range 2 {
		if x := r.mustStep(c); x.Found.Lost != 1 || x.Repaired != 0 || !r.Replica(1).Damaged() || r.fetched > 0 {
			t.Errorf("%+v", x)
		}
	}
}

// A second node skips a pass that is running or has just finished.
func TestOneNodeAtATime(t *testing.T) {
	r := sound(t)
	r.Now = r.Now.Add(day)
	one, two := r.checker(1), r.checker(2)
	one.pace.Began, two.pace.Began = r.Now.Add(-day), r.Now.Add(-day)
	r.Before = func(cmd command.Command) {
		if _, ok := cmd.(*command.RepositoryChecked); ok {
			r.Before = nil
			wantKind(t, two.pass(t.Context(), r.Key, slog.New(slog.DiscardHandler)), schedule.ErrLater)
		}
	}
	x, err := r.step(one)
	r.Must(err)
	if _, err := r.step(two); !errors.Is(err, schedule.ErrLater) || !r.Row().Checked.Ended.Equal(x.Ended) {
		t.Errorf("the second node: %v, %+v", err, r.Row().Checked)
	}
}

// A store failure is reported, and retried before the next regular pass.
func TestFailingStore(t *testing.T) {
	r := sound(t)
	c := r.checker(1)
	r.Faults.Add(faults.Rule{Op: faults.List, Err: blobstore.ErrUnavailable})
	x := r.mustStep(c)
	if !x.Failed || x.Message == "" || x.Cursor != 0 {
		t.Errorf("%+v", x)
	}
	r.Faults.Heal()
	r.Now = r.Now.Add(retryDelay)
	if x, err := r.step(c); err != nil || x.Failed || x.Message != "" || x.Packs == 0 {
		t.Errorf("%+v, %v", x, err)
	}
}

// A pass that fails before it reaches known damage keeps that damage in its report.
func TestKnownDamageIsNotForgotten(t *testing.T) {
	r := newHarness(t)
	r.publish(1, servetest.NewDisk(servetest.Random(t), 2<<20), false)
	r.Flip(r.keys("p/")[0])
	c := r.checker(1)
	c.o.Period = day
	known := r.mustStep(c).Damaged
	r.Faults.Add(faults.Rule{Op: faults.List, Err: blobstore.ErrUnavailable})
	if x := r.mustStep(c); len(known) != 1 || !x.Failed || !slices.Equal(x.Damaged, known) || x.Found.Damaged != 1 {
		t.Errorf("%s was known: %+v", known, x)
	}
	r.Faults.Heal()
	r.Now = r.Now.Add(retryDelay)
	if x, err := r.step(c); err != nil || !slices.Equal(x.Damaged, known) || x.Found.Damaged != 1 {
		t.Errorf("it is counted once: %+v, %v", x, err)
	}
}

// Reporting damage raises the repository's epoch, but must not abort the pass that reports it.
func TestInterimReportDoesNotAbortPass(t *testing.T) {
	r := newHarness(t)
	rnd := servetest.Random(t)
	r.publish(1, servetest.NewDisk(rnd, 1<<20), true)
	r.publish(2, servetest.NewDisk(rnd, 1<<20), true)
	at := map[uint64]string{}
	for _, key := range r.keys("p/") {
		object, err := r.Repo.Keys.Parse(key)
		r.Must(err)
		at[scrub.Position(object.ID)] = key
	}
	order := slices.Sorted(maps.Keys(at))
	c := r.checker(1)
	c.o.Period = time.Duration(float64(c.o.Quick) * scrub.End / float64(order[0]+order[1]) * 2) // the pass ends halfway between the two packs
	r.Flip(at[order[0]])
	r.drop(at[order[1]]) // this loss is found first
	c.o.Clock = nodetest.Clock(func() time.Time {
		r.Now = r.Now.Add(time.Minute)
		return r.Now
	})
	lastReport := 0
	r.Before = func(cmd command.Command) {
		if x, ok := cmd.(*command.RepositoryChecked); ok && len(x.Turn.Damaged) == 1 {
			lastReport++
		}
	}
	if x := r.mustStep(c); lastReport == 0 || x.Found.Lost != 1 || x.Found.Damaged != 1 || x.Repaired != 2 {
		t.Errorf("%d interim reports: %+v", lastReport, x)
	}
}

// With more damage than a report can hold, the reported ids stay the same, so writers need not repeat their lookups.
func TestDamagedIDsAreStable(t *testing.T) {
	r := newHarness(t)
	c := r.checker(1)
	var all []digest.Digest
	for n := range 2 * gallery.MaxDamaged {
		all = append(all, digest.Of([]byte{byte(n)}))
	}
	named := slices.Clone(all[gallery.MaxDamaged/2:][:gallery.MaxDamaged])
	row, err := c.o.Claims.Take(t.Context(), r.Key, true, true)
	r.Must(err)
	r.Do(&command.RepositoryChecked{Repository: r.Key, Claim: row.Claim.Epoch, Turn: gallery.Check{Damaged: named}})
	r.Must(c.o.Claims.Release(r.Key, row.Claim.Epoch, nil))
	x := &pass{job: newJob(c, r.Key, nil, discardEvent)}
	if got := x.capDamaged(all); !slices.Equal(got, named) {
		t.Errorf("got %s, want %s", got, named)
	}
	if got := x.capDamaged(all[:3]); !slices.Equal(got, all[:3]) {
		t.Errorf("got %s, want all three", got)
	}
}

// Nothing is repaired if the store's identity does not match the cluster state (C8).
func TestNoRepairFromOlderState(t *testing.T) {
	r := sound(t)
	r.Do(&command.ClusterSetGeneration{Generation: 2})
	r.drop(r.keys("p/")[0])
	if x := r.mustStep(r.checker(1)); !x.Failed || x.Repaired != 0 || !r.Replica(1).Whole() {
		t.Errorf("%+v", x)
	}
}

// A pass yields to an operator's garbage collection, and to shutdown.
func TestYields(t *testing.T) {
	r := sound(t)
	c := r.checker(1)
	r.Now = r.Now.Add(day)
	r.Before = func(cmd command.Command) {
		if _, ok := cmd.(*command.RepositoryClaim); ok {
			r.Before = nil
			r.Do(&command.RepositoryAsk{Region: "b"})
		}
	}
	if x, err := r.step(c); !errors.Is(err, schedule.ErrLater) || x.Packs != 0 {
		t.Errorf("beside a collection that was asked for: %+v, %v", x, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.pass(ctx, r.Key, slog.New(slog.DiscardHandler)); err == nil || r.Row().Claim != nil {
		t.Errorf("while the node stops: %v, claim %v", err, r.Row().Claim)
	}
}

// A pass that takes too long stops, and the next one resumes at its cursor.
func TestLongPassResumes(t *testing.T) {
	r := sound(t)
	c := r.checker(1)
	r.mustStep(c) // start a cycle
	r.Now = r.Now.Add(20 * day)
	repo, err := c.repository(r.Key, c.o.Scheduled)
	r.Must(err)
	row, err := c.o.Claims.Take(t.Context(), r.Key, true, true)
	r.Must(err)
	x := &pass{claim: row.Claim.Epoch, began: r.Now.Add(-maxPassTime - 1), log: c.o.Log}
	x.job = newJob(c, r.Key, repo, discardEvent)
	x.from, x.to, x.lastReport, x.listedAt = 0, scrub.End, x.began, x.began
	if err := x.advance(t.Context(), scrub.End/4); !errors.Is(err, errTimeUp) {
		t.Fatalf("got %v", err)
	}
	x.more = true
	r.Must(x.end(t.Context(), nil))
	r.Must(c.o.Claims.Release(r.Key, x.claim, nil))
	got := r.Row().Checked
	if !got.More || got.Cursor != scrub.End/4 || got.Finished != 0 {
		t.Fatalf("%+v", got)
	}
	if from, to := c.nextRange(got, r.Now); from != scrub.End/4 || to <= from {
		t.Errorf("the next turn is from %d to %d", from, to)
	}
	r.Now = r.Now.Add(resumeDelay)
	if next, err := r.step(c); err != nil || next.More || next.Finished != 1 {
		t.Errorf("it left %+v, %v", next, err)
	}
}

// Scheduled scrubs slow down while the region is writing.
func TestYieldsToTransfers(t *testing.T) {
	r := sound(t)
	w := &weigher{o: r.checker(1).o}
	want := func(n int64) {
		t.Helper()
		r.Now = r.Now.Add(weighEvery)
		if got := w.weight(); got != n {
			t.Errorf("weight %d, want %d", got, n)
		}
	}
	want(1)
	r.OpenUpload("b", 1<<20)
	want(busyWeight)
	r.Now = r.Now.Add(lease)
	want(1)
	k := gallery.ReplicaKey{Disk: disk(1), Region: "b", Slot: 1}
	r.Do(&command.ReplicaMarkLost{Replica: k, Reason: gallery.ReasonDamaged})
	want(1)
	r.Do(&command.ReplicaClaim{Replica: k, Node: node(1), Lease: lease})
	want(busyWeight)
}

func TestRangeStaysWithinTheCycle(t *testing.T) {
	c := &Checker{o: Options{Quick: time.Hour, Period: 8 * time.Hour}}
	now := time.Now()
	for name, tc := range map[string]struct {
		round time.Time
		want  uint64
	}{
		"no cycle has begun":   {time.Time{}, scrub.End / 8},
		"the clock went back":  {now.Add(48 * time.Hour), scrub.End / 8},
		"the cycle is running": {now.Add(-3 * time.Hour), scrub.End / 2},
		"the cycle is overdue": {now.AddDate(-300, 0, 0), scrub.End},
	} {
		if from, to := c.nextRange(&gallery.Check{Round: tc.round}, now); from != 0 || to != tc.want {
			t.Errorf("%s: the range is %d to %d, want 0 to %d", name, from, to, tc.want)
		}
	}
}
