package replication

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/data/stores"
)

func TestUrgentPreemptsLeastUrgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.publish(1, gallery.PriorityLow)
		r.publish(2, gallery.PriorityNormal)
		r.start(1)
		synctest.Wait()
		r.wantClaims(1, 1, 2)
		low := r.Replica(1).Claim.Epoch
		r.publish(3, gallery.PriorityLow)
		synctest.Wait()
		r.wantClaims(1, 1, 2)
		r.publish(4, gallery.PriorityHigh)
		time.Sleep(time.Second)
		synctest.Wait()
		r.wantClaims(1, 2, 4)
		if row := r.Replica(1); row.State != gallery.ReplicaUnknown || len(row.Tried) != 1 || row.Tried[0] != low || row.LastError != "" {
			t.Errorf("the preempted copy: %+v; want its claim given back without a failure", row)
		}
		// A raised priority applies to both waiting and running replications.
		r.Do(&command.VersionPut{Version: r.version(3, gallery.PriorityHigh)})
		time.Sleep(time.Second)
		synctest.Wait()
		r.wantClaims(1, 3, 4)
		r.Do(&command.VersionDelete{Ref: r.version(4, "").Ref})
		time.Sleep(time.Second)
		synctest.Wait()
		r.wantClaims(1, 2, 3)
		r.stop()
		r.wantClaims(1)
	})
}

// An urgent replica goes to an idle node of the region. A job is preempted only if that node does not take it.
func TestIdleNodeAvoidsPreemption(t *testing.T) {
	for name, works := range map[string]bool{"it works": true, "it does nothing": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newHarness(t, 2)
				r.publish(1, gallery.PriorityLow)
				r.publish(2, gallery.PriorityLow)
				r.start(1)
				time.Sleep(2 * handoffDelay)
				r.wantClaims(1, 1, 2)
				if works {
					r.start(2)
				}
				time.Sleep(time.Hour)
				r.publish(3, gallery.PriorityHigh)
				time.Sleep(handoffDelay - time.Second)
				r.wantClaims(1, 1, 2)
				time.Sleep(handoffDelay)
				if works {
					r.wantClaims(1, 1, 2)
					r.wantClaims(2, 3)
				} else if row := r.Replica(3); row.Claim == nil || row.Claim.Node != node(1) {
					t.Errorf("no node claimed the urgent replica: %+v", row)
				}
				r.stop()
			})
		})
	}
}

func TestEqualPrioritiesDoNotPreempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		for n := range 4 {
			r.publish(n+1, gallery.PriorityHigh)
			time.Sleep(time.Second)
		}
		r.start(1)
		synctest.Wait()
		r.wantClaims(1, 1, 2)
		before := r.Replica(1).Claim.Epoch
		time.Sleep(10 * time.Minute)
		r.wantClaims(1, 1, 2)
		if r.Replica(1).Claim.Epoch != before {
			t.Error("a job was preempted by an equal priority")
		}
		r.stop()
	})
}

func TestPauseAndResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.publish(1, "")
		r.start(1)
		synctest.Wait()
		r.wantClaims(1, 1)
		r.Do(&command.TransferPause{Version: r.version(1, "").Ref})
		began := time.Now()
		for r.Replica(1).Claim != nil {
			time.Sleep(10 * time.Millisecond)
			if time.Since(began) > time.Second {
				t.Fatal("the claim is not given back within a second")
			}
		}
		if r.openRequests.Load() != 0 {
			t.Errorf("%d requests are open while the copy is paused", r.openRequests.Load())
		}
		time.Sleep(time.Hour)
		r.wantClaims(1)
		r.Do(&command.TransferResume{Version: r.version(1, "").Ref})
		synctest.Wait()
		r.wantClaims(1, 1)
		if len(r.Replica(1).Tried) != 1 {
			t.Errorf("%+v: the packs of the paused claim would not be adopted", r.Replica(1))
		}
		r.stop()
	})
}

// A suspended job commits its progress.
func TestReleaseReportsProgress(t *testing.T) {
	come := gallery.Progress{Total: 100, Have: 10, Sent: 30, Left: 60}
	r := newHarness(t, 1)
	r.publish(1, "")
	g := r.Do(&command.ReplicaClaim{Replica: r.Replica(1).Key, Node: node(1), Lease: Lease}).Value.(*command.ReplicaGranted)
	l := New(Options{Reports: r, State: r.Machine, Log: slog.New(slog.DiscardHandler)})
	(&job{l: l, row: r.Replica(1), claim: g.Replica.Claim.Epoch, last: come}).release()
	if row := r.Replica(1); row.Claim != nil || row.Progress != come {
		t.Errorf("claim %v, progress %+v, want %+v", row.Claim, row.Progress, come)
	}
	r.stop()
}

// Peers can download pieces from a replication until it ends.
func TestRunningReplicationIsOfferedToPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.publish(1, gallery.PriorityNormal)
		r.start(1)
		synctest.Wait()
		r.wantClaims(1, 1)
		time.Sleep(time.Minute) // past peekGrace
		seeds := r.loops[0].o.Seeds
		if seeds.Of(disk(1)) == nil {
			t.Error("the replication is not offered to peers")
		}
		r.stop()
		if seeds.Of(disk(1)) != nil {
			t.Error("it is offered after its end")
		}
	})
}

func TestSpread(t *testing.T) {
	for name, x := range map[string]struct {
		versions       int
		running, dead  []int
		first, second  int // leases of nodes 1 and 2 at first
		later1, later2 int // and after the handoff delay
	}{
		"two copies, two nodes":           {2, []int{1, 2}, nil, 1, 1, 1, 1},
		"four copies, two nodes":          {4, []int{1, 2}, nil, 2, 2, 2, 2},
		"more than fit":                   {9, []int{1, 2}, nil, 2, 2, 2, 2},
		"the other node is dead":          {2, []int{1}, []int{2}, 2, 0, 2, 0},
		"the other node does nothing":     {2, []int{1}, nil, 1, 0, 2, 0},
		"one copy is made by one of them": {1, []int{1, 2}, nil, -1, -1, -1, -1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newHarness(t, 2)
				for _, n := range x.dead {
					r.dead[node(n)] = true
				}
				for _, n := range x.running {
					r.start(n)
				}
				for n := range x.versions {
					r.publish(n+1, "")
				}
				synctest.Wait()
				check := func(when string, a, b int) {
					t.Helper()
					one, two := len(r.Machine.View().ReplicasOfNode(node(1))), len(r.Machine.View().ReplicasOfNode(node(2)))
					if a < 0 && one+two == 1 {
						return
					}
					if one != a || two != b {
						t.Errorf("%s: %d and %d claims, want %d and %d", when, one, two, a, b)
					}
				}
				check("at once", x.first, x.second)
				time.Sleep(2 * handoffDelay)
				synctest.Wait()
				check("later", x.later1, x.later2)
				r.stop()
			})
		})
	}
}

// A job's bandwidth class follows changes of the replica's priority.
func TestClassFollowsPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.publish(1, gallery.PriorityLow)
		r.start(1)
		synctest.Wait()
		j := r.loops[0].jobs[r.Replica(1).Key]
		if j.class().String() != "low" {
			t.Errorf("class %s", j.class())
		}
		r.Do(&command.VersionPut{Version: r.version(1, gallery.PriorityHigh)})
		synctest.Wait()
		if j.class().String() != "high" {
			t.Errorf("class %s after the priority was raised", j.class())
		}
		r.stop()
	})
}

// A failure is committed even if its error text is too long or is not valid UTF-8.
func TestFailureWithAnyErrorText(t *testing.T) {
	for _, text := range []string{strings.Repeat("\u00fc", 1000), "x" + strings.Repeat("\u00fc", 1000), "\xff"} {
		synctest.Test(t, func(t *testing.T) {
			r := newHarness(t, 1)
			r.fault = errors.New(text)
			r.publish(1, "")
			r.start(1)
			time.Sleep(10 * time.Second)
			synctest.Wait()
			if row := r.Replica(1); row.LastError == "" || !utf8.ValidString(row.LastError) || len(row.LastError) > gallery.MaxLastError {
				t.Errorf("after %d attempts the error is %q", row.Attempts, row.LastError)
			}
			r.stop()
		})
	}
}

// A restarted node releases a lease that it cannot work on because the store is gone.
func TestLeaseFromBeforeRestartIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.publish(1, "")
		r.Do(&command.ReplicaClaim{Replica: r.Replica(1).Key, Node: node(1), Lease: Lease})
		before := r.Replica(1).Claim.Epoch
		r.repos = stores.NewRepositoryCache(stores.CacheOptions{})
		r.start(1)
		time.Sleep(Beat + time.Second)
		if row := r.Replica(1); row.Claim != nil || !slices.Contains(row.Tried, before) {
			t.Errorf("the claim is %+v, those that ended are %v", row.Claim, row.Tried)
		}
		r.stop()
	})
}

// A lease without a job, for example after a failed release, is released and not renewed forever.
func TestLeaseWithoutJobIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		for n := range 3 {
			r.publish(n+1, "")
			r.Do(&command.ReplicaClaim{Replica: r.Replica(n + 1).Key, Node: node(1), Lease: Lease})
		}
		r.start(1)
		time.Sleep(Beat + time.Second)
		synctest.Wait()
		claimed := 0
		for n := range 3 {
			if r.Replica(n+1).Claim != nil {
				claimed++
			}
		}
		if claimed != linkSlots {
			t.Errorf("%d claims, %d copies are made", claimed, linkSlots)
		}
		r.stop()
	})
}

// If a complete replica exists but cannot be read, attempts back off and the error is committed.
func TestFailingSourceBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.fault = errors.New("the store is down")
		r.publish(1, "")
		r.start(1)
		time.Sleep(time.Hour)
		synctest.Wait()
		for i := 0; i < 60 && r.Replica(1).State == gallery.ReplicaReplicating; i++ { // the hour can end during an attempt
			time.Sleep(time.Second)
			synctest.Wait()
		}
		if row := r.Replica(1); row.State != gallery.ReplicaFailed || row.Reason != gallery.ReasonUnreachable || !strings.Contains(row.LastError, "the store is down") || row.NextRetry.IsZero() || row.Attempts > 30 {
			t.Errorf("after an hour: %+v", row)
		}
		r.stop()
	})
}

// The lack of a source is committed once, and nothing more until a source appears.
func TestNoSourceIsCommittedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 1)
		r.publish(1, "")
		r.Do(&command.ReplicaMarkLost{Replica: gallery.ReplicaKey{Disk: disk(1), Region: "a", Slot: 1}, Reason: gallery.ReasonDamaged})
		r.alone.Store(true)
		r.start(1)
		time.Sleep(time.Minute)
		if row := r.Replica(1); row.Reason != gallery.ReasonNoSource {
			t.Fatalf("%+v", row)
		}
		before := r.Entries()
		time.Sleep(time.Hour)
		if n := r.Entries() - before; n > 0 {
			t.Errorf("%d entries in an hour", n)
		}
		r.alone.Store(false)
		time.Sleep(sourcePollInterval + time.Second)
		synctest.Wait()
		r.wantClaims(1, 1)
		r.stop()
	})
}

// A node can choose a replica from a state that does not show its completion yet.
func TestOutdatedChoiceLogsNoWarning(t *testing.T) {
	for refusal, warns := range map[error]bool{gallery.ErrConflict: false, gallery.ErrNotFound: false, gallery.ErrForbidden: true} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			r := newHarness(t, 1)
			r.publish(1, "")
			r.log, r.Fail = slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}), refusal
			r.start(1)
			time.Sleep(3 * time.Second)
			r.stop()
			if strings.Contains(log.String(), "claim was not granted") != warns {
				t.Errorf("%v: the log has %q", refusal, &log)
			}
		})
	}
}
