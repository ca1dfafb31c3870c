package raftclient

import (
	"context"
	"errors"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/steady"
	"loggia/node/nodetest"
)

// applied is a Raft log with one member, which applies each proposal at once.
type applied struct {
	quiet
	t     *testing.T
	m     *machine.Machine
	index uint64
	begin func(context.Context) // once, before a new leader's first entry
}

func (a *applied) WaitLeaderReady(ctx context.Context) error {
	if a.begin != nil {
		a.begin(ctx)
		a.begin = nil
	}
	return nil
}

func (a *applied) Propose(_ context.Context, data []byte) (command.Result, error) {
	a.index++
	res, ok := a.m.Apply(a.index, 1, data).(command.Result)
	if !ok {
		a.t.Fatal("the machine stopped")
	}
	return res, nil
}

// machineClock is a system clock that the test can set.
type machineClock struct{ passed, set time.Duration }

var midnight = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// jumpRig is a leader with its own clock and state.
type jumpRig struct {
	*applied
	*Proposer
	clock machineClock
}

func newJumpRig(t *testing.T) *jumpRig {
	r := &jumpRig{applied: &applied{t: t, m: machine.New()}}
	now := steady.New(func() time.Time { return midnight.Add(r.clock.passed + r.clock.set) }, func() time.Duration { return r.clock.passed },
		func() time.Time { return r.m.View().Meta().Time })
	r.Proposer = &Proposer{Self: "self", Log: r.applied, Clock: now, State: stateAt(command.CurrentVersion)}
	r.person(&command.RegionPut{Region: gallery.Region{Name: "a"}})
	return r
}

// succeed makes another node the leader, whose system clock was off by wrong when it started. Two other voters respond
// with the correct time.
func (r *jumpRig) succeed(wrong time.Duration) {
	now := steady.New(func() time.Time { return midnight.Add(r.clock.passed + wrong) }, func() time.Duration { return r.clock.passed },
		func() time.Time { return r.m.View().Meta().Time })
	r.begin = func(ctx context.Context) {
		now.Agree(ctx, []string{"b", "c"}, func(context.Context, string) (time.Time, error) { return midnight.Add(r.clock.passed), nil })
	}
	r.Proposer = &Proposer{Self: "new", Log: r.applied, Clock: now, State: stateAt(command.CurrentVersion)}
}

// person proposes a user's command on the leader.
func (r *jumpRig) person(c command.Command) {
	r.t.Helper()
	res, err := r.Proposer.Propose(r.t.Context(), command.Header{}, c)
	if err == nil {
		err = res.Failure()
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// report sends a report from another node, whose clock is off by wrong.
func (r *jumpRig) report(wrong time.Duration) {
	r.t.Helper()
	data, err := command.Encode(command.Header{Time: midnight.Add(r.clock.passed + wrong)}, &command.RegionPut{Region: gallery.Region{Name: "b"}})
	if err == nil {
		_, err = r.Accept(r.t.Context(), "other", data)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// Setting clocks forward or back by an hour must not make cluster time jump. The deadlines of claims and uploads, the
// GC grace period and the lifetime of idempotency keys all depend on it.
func TestClusterTimeDoesNotJump(t *testing.T) {
	for name, jump := range map[string]func(r *jumpRig, by time.Duration){
		"of the leader":            func(r *jumpRig, by time.Duration) { r.clock.set = by },
		"of a node that reports":   func(r *jumpRig, by time.Duration) { r.report(by) },
		"of the leader and a node": func(r *jumpRig, by time.Duration) { r.clock.set = by; r.report(by) },
	} {
		for _, by := range []time.Duration{time.Hour, -time.Hour} {
			r := newJumpRig(t)
			state := func() time.Time { return r.m.View().Meta().Time }
			for minute := range 30 {
				if minute == 10 {
					jump(r, by)
				}
				was := state()
				r.clock.passed += time.Minute
				r.person(&command.RegionPut{Region: gallery.Region{Name: "a"}})
				if d := state().Sub(was); d < 45*time.Second || d > 75*time.Second {
					t.Fatalf("the clock %s jumps by %s: in minute %d cluster time advances by %s", name, by, minute, d)
				}
			}
		}
	}
}

const (
	theStore  gallery.StoreID  = "eeeeeeee-0000-4000-8000-000000000001"
	theUpload gallery.UploadID = "ffffffff-0000-4000-8000-000000000001"
	theNode   gallery.NodeID   = someID
)

// do proposes a command that must succeed and returns its value.
func do[T any](r *jumpRig, c command.Command) *T {
	r.t.Helper()
	res, err := r.Proposer.Propose(r.t.Context(), command.Header{}, c)
	v, err := As[T](res, errors.Join(err, res.Failure()))
	if err != nil {
		r.t.Fatalf("%s: %v", c.Kind(), err)
	}
	return &v
}

// work opens an upload, and runs garbage collection up to the start of its grace period.
func (r *jumpRig) work(lease, grace, life time.Duration) (sweep *command.RepositorySweep) {
	r.t.Helper()
	r.person(&command.ClusterInit{Cluster: gallery.Cluster{ID: someID, Tenant: someID, Subscription: someID, Version: command.CurrentVersion}})
	r.person(&command.NodeJoin{Node: gallery.Node{ID: theNode, Region: "a", Address: "127.0.0.1:1", Seat: gallery.SeatVoter}})
	r.person(&command.StorePut{Store: gallery.Store{ID: theStore, Region: "a", Name: "main", Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}})
	k := gallery.RepositoryKey{Store: theStore, Slot: 1, Domain: gallery.DomainOf(someID)}
	claim := do[gallery.Repository](r, &command.RepositoryClaim{Repository: k, Node: theNode, Lease: lease}).Claim.Epoch
	r.person(&command.RepositoryCondemn{Repository: k, List: digest.Of([]byte("list")), Claim: claim, Marked: r.index, Began: r.index})
	sweep = &command.RepositorySweep{Repository: k, Claim: claim, Epoch: r.index, Grace: grace}
	r.person(&command.UploadOpen{ID: theUpload, Domain: k.Domain, Region: "a", Store: theStore, Node: theNode, Content: gallery.ContentDisk, Size: 512, Lease: lease, Life: life})
	return sweep
}

// Clocks are set during garbage collection and an upload. Neither loses its claim, nothing is deleted early, and
// everything still expires on time.
func TestClockJumpsExpireNothingEarly(t *testing.T) {
	const lease, grace = 2 * time.Minute, 30 * time.Minute
	for _, by := range []time.Duration{time.Hour, -time.Hour} {
		r := newJumpRig(t)
		sweep := r.work(lease, grace, grace)

		r.clock.set = by
		r.report(by)
		r.clock.passed += time.Minute
		if n := do[command.Expired](r, &command.ExpireClaims{}).Count; n != 0 {
			t.Errorf("a jump by %s ended %d claims", by, n)
		}
		if n := do[command.Expired](r, &command.ExpireUploads{}).Count; n != 0 {
			t.Errorf("a jump by %s ended %d uploads", by, n)
		}
		res, err := r.Proposer.Propose(t.Context(), command.Header{}, sweep)
		if err = errors.Join(err, res.Failure()); !errors.Is(err, gallery.ErrUnavailable) {
			t.Errorf("after a jump by %s leave to delete: %v", by, err)
		}
		r.clock.passed += grace
		r.person(&command.RegionPut{Region: gallery.Region{Name: "a"}})
		r.clock.passed += grace / 2 // cluster time may have run at 75% speed
		r.person(sweep)
		if n := do[command.Expired](r, &command.ExpireClaims{}).Count; n != 1 {
			t.Errorf("after a jump by %s and its time %d claims ended", by, n)
		}
		if n := do[command.Expired](r, &command.ExpireUploads{}).Count; n != 1 {
			t.Errorf("after a jump by %s and its time %d uploads ended", by, n)
		}
	}
}

// The leader's system clock is 8 days ahead or behind. Deadlines must still expire neither early nor late.
func TestLeaderWithWrongClock(t *testing.T) {
	const lease, grace, life = 2 * time.Minute, 2 * time.Hour, 7 * 24 * time.Hour
	for _, wrong := range []time.Duration{8 * 24 * time.Hour, -8 * 24 * time.Hour} {
		r := newJumpRig(t)
		sweep := r.work(lease, grace, life)
		r.clock.passed = time.Second
		r.succeed(wrong)
		ended := func(at time.Duration, c command.Command, want int) {
			t.Helper()
			r.clock.passed = at
			if n := do[command.Expired](r, c).Count; n != want {
				t.Errorf("the clock wrong by %s, after %s: %s ended %d, want %d", wrong, at, c.Kind(), n, want)
			}
		}
		ended(time.Second, &command.ExpireUploads{}, 0)
		ended(lease-time.Second, &command.ExpireClaims{}, 0)
		for _, x := range []struct {
			at  time.Duration
			may bool
		}{{grace - time.Second, false}, {grace + time.Second, true}} {
			r.clock.passed = x.at
			res, err := r.Proposer.Propose(t.Context(), command.Header{}, sweep)
			if err = errors.Join(err, res.Failure()); x.may != (err == nil) {
				t.Errorf("the clock wrong by %s, after %s: leave to delete: %v", wrong, x.at, err)
			}
		}
		ended(grace+time.Second, &command.ExpireClaims{}, 1)
		ended(life-time.Second, &command.ExpireUploads{}, 0)
		ended(life+time.Second, &command.ExpireUploads{}, 1)
	}
}

// newLeader is the Raft log of a new leader that has not compared its clock yet.
type newLeader struct{ quiet }

func (*newLeader) WaitLeaderReady(context.Context) error {
	return &gallery.Error{Kind: gallery.ErrNoLeader}
}

// No entry gets a timestamp from a clock that was not compared with those of the other voters.
func TestNoProposalBeforeTheClockIsCompared(t *testing.T) {
	log := &newLeader{}
	p := &Proposer{Self: "self", Log: log, Clock: nodetest.Clock(func() time.Time { return midnight }), State: stateAt(command.CurrentVersion)}
	c := &command.RegionPut{Region: gallery.Region{Name: "a"}}
	data, err := command.Encode(command.Header{Time: midnight}, c)
	if err != nil {
		t.Fatal(err)
	}
	_, proposed := p.Propose(t.Context(), command.Header{}, c)
	_, reported := p.Report(t.Context(), c)
	_, accepted := p.Accept(t.Context(), "other", data)
	for _, err := range []error{proposed, reported, accepted} {
		if !errors.Is(err, gallery.ErrNoLeader) || log.taken != 0 {
			t.Errorf("%v, %d taken", err, log.taken)
		}
	}
}
