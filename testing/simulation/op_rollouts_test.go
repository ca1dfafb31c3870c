//go:build full

package simulation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/recovery"
	"loggia/transfer/serve/servetest"
)

const (
	wavesHold    property = "no host outside the started waves gets the version before the channel moves"
	rolloutsStop property = "a rollout stops and ends as documented"
	rolloutsEnd  property = "every rollout ends, is paused or halted, or is reported"
)

// rolloutSoak outlasts a mishap, so that the operation can act within a wave.
const rolloutSoak = 90 * time.Second

func init() {
	register(operation{"roll out in waves", 2, with((*sim).rollOut)}, operation{"roll out to nobody", 1, with((*sim).stallRollout)},
		operation{"promote a rollout", 1, with((*sim).promoteRollout)})
}

// rollout is a release to hosts of its own, which it deletes afterwards.
type rollout struct {
	*sim
	old, next                     version
	fallback                      version   // if set, the channel has had it, next and old, and old will be revoked
	canary, second, pinned, extra fleetHost // extra is only in the last wave

	mu      sync.Mutex
	broken  bool                 // the version fails on every host
	fetched map[string]time.Time // when each host first began to download it
}

// rollOut starts a rollout, interrupts its first wave in some way, and ends it in some way, with faults in between.
func (s *sim) rollOut(g galleryState) {
	r := s.prepareRollout(g, s.oneIn(3))
	if r == nil {
		return
	}
	r.broken = s.oneIn(4)
	plan := v1.WaveRolloutRequest{Waves: []string{"ring=canary", "ring=nobody", "ring=second", "100%"}, Soak: rolloutSoak.String()}
	if r.broken {
		plan.MaxFailed = s.rand.IntN(3) // no limit tolerates the failure of the only canary
	}
	r.start(plan)
	if r.broken {
		r.awaitState(v1.RolloutHalted)
	} else if r.awaitHost(r.canary, r.next); s.oneIn(3) {
		r.restore()
	} else {
		r.steer("pause", (*client.Client).PauseRollout)
	}
	<-time.After(noticeLimit)
	r.checkWaves()
	s.checkChannelOf(r.old)
	s.write(request{by: g.owner.user, what: "delete the version of the rollout", refused: refusals{gallery.ErrInUse, gallery.ErrLocked},
		do: func(ctx context.Context, c *session) error {
			return c.DeleteVersion(ctx, g.name, "os", r.next.name, client.Precondition{})
		}})
	if s.oneIn(2) {
		s.startMishap()
	}
	if r.fallback.name != "" {
		r.revokeOld()
	} else if s.oneIn(2) {
		r.complete()
	} else {
		r.abort()
	}
	r.deleteHosts()
}

func (r *rollout) deleteHosts() {
	s := r.sim
	for _, h := range r.hosts() {
		h.stop()
		s.write(request{by: r.old.owner.user, what: "delete " + h.name, repeated: gallery.ErrNotFound,
			do: func(ctx context.Context, c *session) error { return c.DeleteHost(ctx, h.name, client.Precondition{}) }})
	}
	if h, ok := some(s, r.isOwnHost); ok {
		h.check(s)
	}
}

func (r *rollout) hosts() []fleetHost { return []fleetHost{r.canary, r.second, r.pinned, r.extra} }

// isOwnHost selects the gallery's permanent host, which is in the last wave.
func (r *rollout) isOwnHost(h fleetHost) bool { return h.like.galleryID == r.old.galleryID }

// prepareRollout returns nil if a lock or a quota is in the way.
func (s *sim) prepareRollout(g galleryState, withFallback bool) *rollout {
	s.awaitCalm()
	r := &rollout{sim: s, fetched: map[string]time.Time{}}
	publish := func(v *version) bool {
		*v = s.newVersion(g, "os", s.regionNames()[0], s.newData())
		v.regions, v.encrypted = s.regionNames(), g.name == "private" && s.oneIn(2)
		s.publishVersion(*v)
		return s.model[v.id] != nil
	}
	if !publish(&r.old) || !publish(&r.next) {
		return nil
	}
	if withFallback {
		if !publish(&r.fallback) {
			return nil
		}
		s.setChannelIn(r.fallback, nil)
		s.setChannelIn(r.next, nil)
	}
	if s.setChannelIn(r.old, nil); !s.model[channelID(r.old)].(channel).predictable(s) {
		return nil
	}
	r.canary, r.second, r.pinned, r.extra = r.addHost("canary"), r.addHost("second"), r.addHost("canary"), r.addHost("extra")
	for _, h := range append(r.hosts(), all(s, r.isOwnHost)...) {
		h.await(s, agentLimit)
	}
	s.must(g.owner.user, "pin "+r.pinned.name, func(ctx context.Context, c *session) error {
		_, err := c.PinHost(ctx, r.pinned.name, g.name, "os", r.old.name)
		return err
	})
	return r
}

func (r *rollout) addHost(ring string) fleetHost {
	h := fleetHost{&agentProcess{gallery: r.old.gallery, region: pick(r.sim, r.regionNames()), dir: r.t.TempDir()}, r.name(ring), r.old}
	h.admit = func(version string) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if version == r.next.name && r.fetched[h.name].IsZero() {
			r.fetched[h.name] = time.Now()
		}
		if version == r.next.name && r.broken {
			return errors.New("it does not boot")
		}
		return nil
	}
	var token v1.HostJoinToken
	r.must(r.old.owner.user, "create a join token", func(ctx context.Context, c *session) (err error) {
		token, err = c.CreateHostJoinToken(ctx,
			v1.HostJoinTokenRequest{Scope: []string{h.gallery}, Labels: map[string]string{"ring": ring}, Uses: 1})
		return err
	})
	secret, nobody := servetest.Solid(r.rand, 32), &user{name: h.name}
	join := func(name string, secret []byte) call {
		return func(ctx context.Context, c *session) error {
			joined, err := c.JoinHost(ctx, v1.HostJoinRequest{Secret: token.Secret, Name: name, HostSecret: secret})
			h.token = joined.Token
			return err
		}
	}
	r.must(nobody, "join", join(h.name, secret))
	r.write(request{by: nobody, what: "join with a used token", do: join("another", servetest.Solid(r.rand, 32)),
		refused: refusals{gallery.ErrUnauthenticated, gallery.ErrForbidden}})
	r.must(nobody, "join again", join(h.name, secret))
	r.t.Cleanup(h.stop)
	return h
}

func (r *rollout) start(plan v1.WaveRolloutRequest) {
	plan.Version = r.next.name
	r.setUnproven(true)
	owner := r.old.owner
	start := func(ctx context.Context, c *session) error {
		_, err := c.StartRollout(ctx, r.old.gallery, "os", "stable", plan, client.Precondition{})
		return err
	}
	r.write(request{by: r.other(owner).visiting(owner), what: "start the other tenant's rollout", do: start,
		refused: refusals{gallery.ErrNotFound, gallery.ErrForbidden}})
	if r.oneIn(2) {
		r.startMishap()
	}
	r.write(request{by: owner.user, what: "roll out " + r.next.String(), repeated: gallery.ErrConflict, do: start})
}

func (r *rollout) steer(what string,
	do func(*client.Client, context.Context, string, string, string, client.Precondition) (v1.WaveRollout, error)) {
	r.must(r.old.owner.user, what+" the rollout", func(ctx context.Context, c *session) error {
		_, err := do(c.Client, ctx, r.old.gallery, "os", "stable", client.Precondition{})
		return err
	})
}

// reconnect waits for the end of a fault, and corrects the hosts' files if their nodes have moved.
func (r *rollout) reconnect() {
	r.awaitCalm()
	for _, h := range append(r.hosts(), all(r.sim, r.isOwnHost)...) {
		h.start(r.sim)
	}
}

func (r *rollout) awaitState(states ...string) (got v1.WaveRollout) {
	r.reconnect()
	r.eventually(rolloutsStop, r.old.owner.user, r.nodeIn(), "read the rollout", func(ctx context.Context, c *session) (err error) {
		if got, err = c.WaveRollout(ctx, r.old.gallery, "os", "stable"); err == nil && states != nil && !slices.Contains(states, got.State) {
			err = fmt.Errorf("got %+v, want %s", got, states)
		}
		return err
	})
	return got
}

func (r *rollout) awaitHost(h fleetHost, want version) {
	r.reconnect()
	if err := r.within(agentLimit, func() error { return h.converged(r.sim, want) }); err != nil {
		r.violate(hostsFollow, "%s in %+v: %v\n%s", h.name, r.awaitState(), err, h.log())
	}
}

// restore loses all nodes while the rollout runs.
func (r *rollout) restore() {
	r.awaitEvents()
	r.loseAllNodes(r.takeBackup(), r.model, recovery.RestoreOptions{})
	if got := r.awaitState(); got.State != v1.RolloutPaused && got.State != v1.RolloutHalted {
		r.violate(rolloutsStop, "after a restore: %+v", got)
	}
	r.audit()
	r.acceptRestore()
}

// checkWaves compares the hosts' downloads with the waves that have started, and with the order and the soak of the plan.
func (r *rollout) checkWaves() {
	r.mu.Lock()
	fetched := maps.Clone(r.fetched)
	r.mu.Unlock()
	got := r.awaitState()
	r.checkReady()
	for i, h := range []fleetHost{r.second, r.extra} {
		at, before := fetched[h.name], fetched[r.hosts()[i].name]
		if !at.IsZero() && (got.Wave < 3+i || before.IsZero() || at.Sub(before) < rolloutSoak) {
			r.violate(wavesHold, "%s: the downloads began at %v, in %+v", h.name, fetched, got)
		}
	}
	if !fetched[r.pinned.name].IsZero() {
		r.violate(wavesHold, "the pinned %s downloaded %s", r.pinned.name, r.next)
	}
}

// complete repairs the version and resumes. A fault can fail a host, so that the operator has to do that again.
func (r *rollout) complete() {
	r.mu.Lock()
	r.broken = false
	r.mu.Unlock()
	for halts := 0; r.awaitState(v1.RolloutPaused, v1.RolloutHalted, v1.RolloutCompleted).State != v1.RolloutCompleted; halts++ {
		if halts == 3 {
			r.violate(rolloutsStop, "it halts without a fault: %+v", r.awaitState())
		}
		r.eventually(rolloutsStop, r.old.owner.user, r.nodeIn(), "retry and resume", func(ctx context.Context, c *session) error {
			_, err := c.RetryHost(ctx, r.canary.name)
			if err == nil {
				_, err = c.ResumeRollout(ctx, r.old.gallery, "os", "stable", v1.RolloutResume{MaxFailed: new(0)}, client.Precondition{})
			}
			return err
		})
		if halts == 0 {
			<-time.After(rolloutSoak - 2*time.Second) // the fault hits the start of the next wave
			r.startMishap()
		}
	}
	r.note("    the rollout has completed")
	r.setUnproven(false)
	r.model[channelID(r.old)], _ = r.model[channelID(r.old)].(channel).moved(r.sim, r.next, nil)
	r.checkChannelOf(r.next)
	r.awaitHost(r.extra, r.next)
	r.awaitHost(r.pinned, r.old)
	r.checkWaves()
	if r.oneIn(2) || !r.revoke(r.old) {
		r.must(r.old.owner.user, "unpin "+r.pinned.name, func(ctx context.Context, c *session) error {
			_, err := c.UnpinHost(ctx, r.pinned.name, r.old.gallery, "os")
			return err
		})
	}
	r.awaitHost(r.pinned, r.next)
}

func (r *rollout) abort() {
	downloads := r.canary.downloads.Load()
	switch r.rand.IntN(3) {
	case 0:
		r.revoke(r.next)
	case 1:
		r.setChannelIn(r.old, nil)
	default:
		r.steer("abort", (*client.Client).AbortRollout)
	}
	r.awaitState(v1.RolloutAborted)
	for _, h := range r.hosts() {
		h.await(r.sim, agentLimit)
	}
	if r.checkWaves(); r.canary.downloads.Load() != downloads {
		r.violate(hostsFollow, "%s downloaded %s, which it had kept\n%s", r.canary.name, r.old, r.canary.log())
	}
}

func (r *rollout) setUnproven(unproven bool) {
	r.next = r.model[r.next.id].(version)
	r.next.unproven = unproven
	r.model[r.next.id] = r.next
}

// checkReady compares the hosts that count as ready with what their disks have held (R11).
func (r *rollout) checkReady() {
	for _, h := range r.hosts() {
		var got v1.Host
		r.must(r.old.owner.user, "read "+h.name, func(ctx context.Context, c *session) (err error) {
			got, err = c.Host(ctx, h.name)
			return err
		})
		h.history.mu.Lock()
		states := h.history.states
		h.history.mu.Unlock()
		if got.State == v1.HostReady && !slices.ContainsFunc(states, func(d diskState) bool {
			return d.current == got.Images[0].Wanted && !slices.ContainsFunc(d.held, func(n string) bool { return h.isRevoked(r.sim, n) })
		}) {
			r.violate(readyIsTrue, "%+v, but it had %v", got, states)
		}
	}
}

// revokeOld revokes what the channel serves while the rollout is stopped. The channel must skip the rollout's version (R12).
func (r *rollout) revokeOld() {
	c := r.model[channelID(r.old)].(channel)
	c.releases = maps.Clone(c.releases)
	for region := range c.releases {
		c.releases[region] = append(slices.DeleteFunc(c.stack(r.sim, region), func(x release) bool { return x.unproven }),
			slices.DeleteFunc(c.stack(r.sim, region), func(x release) bool { return !x.unproven })...)
	}
	r.model[channelID(r.old)] = c
	r.revoke(r.old)
	r.checkWaves()
	r.awaitHost(r.extra, r.fallback)
	r.steer("abort", (*client.Client).AbortRollout)
	for _, h := range r.hosts() {
		r.awaitHost(h, r.fallback)
	}
	r.checkWaves()
}

// stallRollout starts a rollout that cannot progress, which must miss its deadline or become a problem.
func (s *sim) stallRollout(g galleryState) {
	r := s.prepareRollout(g, false)
	if r == nil {
		return
	}
	plan := v1.WaveRolloutRequest{Waves: []string{"ring=nobody", "100%"}, Deadline: "1m", OnFailure: pick(s, []string{"halt", "abort"})}
	wait, problem := time.Minute, "rollout"
	if s.oneIn(4) {
		plan.Deadline, wait, problem = "", time.Hour, "rollout-stuck"
	}
	r.start(plan)
	r.checkWaves()
	r.deleteHosts()
	<-time.After(wait)
	s.eventually(rolloutsEnd, s.operator, s.nodeIn(), "read the problems", func(ctx context.Context, c *session) error {
		status, err := c.QueryStatus(ctx, v1.StatusQuery{Versions: v1.VersionsNone})
		if err == nil && !slices.ContainsFunc(status.Problems, func(p v1.Problem) bool {
			return p.Check == problem && strings.Contains(p.Detail, "rollout of "+r.next.name+" ")
		}) {
			err = fmt.Errorf("got %+v, want %s", status.Problems, problem)
		}
		return err
	})
	r.steer("abort", (*client.Client).AbortRollout)
	s.write(request{by: g.owner.user, what: "roll back after the abort", refused: refusals{gallery.ErrConflict, gallery.ErrLocked},
		do: func(ctx context.Context, c *session) error {
			_, err := c.RollbackChannel(ctx, g.name, "os", "stable", v1.ChannelRollback{}, client.Precondition{})
			return err
		}})
	if latest := s.latestIn(r.canary.region)[g.String()+"/os"]; plan.Deadline != "" && latest == r.next.name {
		s.violate(released, "%s is latest in %s, although its rollout has failed", r.next, r.canary.region)
	}
}

// promoteRollout takes a rollout through soaks that would outlast the run, with faults in between. A promotion must start one
// wave, also if its request is repeated, and must not get past a halt.
func (s *sim) promoteRollout(g galleryState) {
	r := s.prepareRollout(g, false)
	if r == nil {
		return
	}
	r.broken = s.oneIn(4)
	r.start(v1.WaveRolloutRequest{Waves: []string{"ring=canary", "ring=second", "100%"}, Soak: "600h"})
	owner, all := r.old.owner, s.oneIn(2)
	promote := func(etag string) call {
		return func(ctx context.Context, c *session) error {
			_, err := c.PromoteRollout(ctx, r.old.gallery, "os", "stable", v1.RolloutPromotion{All: all}, client.Precondition{IfMatch: etag})
			return err
		}
	}
	s.write(request{by: s.other(owner).visiting(owner), what: "promote the other tenant's rollout", do: promote(""),
		refused: refusals{gallery.ErrNotFound, gallery.ErrForbidden}})
	got := r.awaitSoak()
	for promotions := 0; got.State == v1.RolloutRunning; promotions++ {
		if all && promotions > 0 || got.Wave != promotions+1 {
			r.violate(rolloutsStop, "after %d promotions (all: %t): %+v", promotions, all, got)
		}
		r.checkNotFetched(got.Wave)
		if s.oneIn(2) {
			s.startMishap()
		}
		// A fault can fail a host, so the outcome is read from the rollout.
		s.eventually(rolloutsStop, owner.user, s.nodeIn(), "promote the rollout", func(ctx context.Context, c *session) error {
			now, err := c.WaveRollout(ctx, r.old.gallery, "os", "stable")
			if err != nil || now.State != v1.RolloutRunning || now.Wave != got.Wave {
				return err
			}
			return promote(now.ETag)(ctx, c)
		})
		got = r.awaitSoak()
	}
	if got.State == v1.RolloutCompleted {
		r.note("    the promoted rollout has completed")
		r.setUnproven(false)
		r.model[channelID(r.old)], _ = r.model[channelID(r.old)].(channel).moved(r.sim, r.next, nil)
		r.checkChannelOf(r.next)
		r.awaitHost(r.extra, r.next)
		r.awaitHost(r.pinned, r.old)
	} else {
		s.write(request{by: owner.user, what: "promote the halted rollout", do: promote(""), refused: refusals{gallery.ErrConflict}})
		r.checkNotFetched(got.Wave)
		r.steer("abort", (*client.Client).AbortRollout)
		r.checkChannelOf(r.old)
	}
	r.deleteHosts()
}

// awaitSoak waits until the rollout soaks or no longer runs.
func (r *rollout) awaitSoak() (got v1.WaveRollout) {
	r.reconnect()
	r.eventually(rolloutsStop, r.old.owner.user, r.nodeIn(), "await the soak", func(ctx context.Context, c *session) (err error) {
		got, err = c.WaveRollout(ctx, r.old.gallery, "os", "stable")
		if err == nil && got.State == v1.RolloutRunning && got.Waves[got.Wave-1].State != v1.WaveSoaking {
			err = fmt.Errorf("got %+v", got)
		}
		return err
	})
	return got
}

// checkNotFetched verifies that the hosts after a wave of promoteRollout have not begun to download the version.
func (r *rollout) checkNotFetched(wave int) {
	r.mu.Lock()
	fetched := maps.Clone(r.fetched)
	r.mu.Unlock()
	for _, h := range []fleetHost{r.second, r.extra, r.pinned}[wave-1:] {
		if !fetched[h.name].IsZero() {
			r.violate(wavesHold, "%s downloaded %s in wave %d", h.name, r.next, wave)
		}
	}
}
