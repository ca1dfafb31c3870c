package releases

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func rolloutStart(e *apply.Entry, c *command.RolloutStart) (*apply.None, error) {
	by := authorOf(e, c.Reason)
	defer noteReason(e, by.reason)
	e.AddNote(fmt.Sprintf("rollout of %s started", c.Version))
	noteDisk(e, c.Of.Image, c.Version)
	r, hosts, err := PlanRollout(e.View, c)
	if err != nil {
		return nil, err
	}
	if last := e.Rollout(r.Image, r.Channel); last.Active() {
		e.AddNote(fmt.Sprintf("supersedes %s", last.Version))
		stopRollout(e.Tx, by, *last, gallery.RolloutAborted, gallery.RolloutByMove)
	}
	if last := e.Rollout(r.Image, r.Channel); last != nil {
		r.Setbacks = last.Setbacks
	}
	setBusy(e, r, true)
	r.ID = e.Index()
	r.Waves = []gallery.WaveRecord{{}}
	r.Created = e.Now()
	r.CreatedBy = by.id
	r.CreatedByName = by.name
	r.Reason = by.reason
	fillWave(e, r, hosts)
	putRollout(e.Tx, r)
	return nil, nil
}

// PlanRollout checks a start, and returns its rollout before the first wave.
func PlanRollout(view *state.View, c *command.RolloutStart) (*gallery.Rollout, []state.RolloutHost, error) {
	channel, err := existingChannel(view, c.Of.Image, c.Of.Channel, c.Of.If)
	if err != nil {
		return nil, nil, err
	}
	r := &gallery.Rollout{Image: channel.Image, Channel: channel.Name, Version: c.Version, Plan: c.Plan, State: gallery.RolloutRunning}
	hosts, _ := view.RolloutHosts(r)
	// This comes first, so that a dry run tells whether an abort would make way for the version.
	if err := checkRolloutVersion(view, channel, r.Version, hosts); err != nil {
		return nil, nil, apply.WithResource(err, r.String())
	}
	if last := view.Rollout(r.Image, r.Channel); last.Active() && !c.Supersede {
		return nil, nil, apply.Fail(gallery.ErrConflict, r.String(),
			"the rollout of %s is %s, and a channel has one at a time; let it end, or run loggia rollout abort", last.Version, last.State)
	} else if last != nil {
		r.Aborted = last.Aborted
		if last.Active() && last.Cause.IsFailure() {
			r.Aborted = withAbort(last)
		}
		r.Aborted = without(r.Aborted, r.Version)
	}
	return r, hosts, nil
}

func checkRolloutVersion(view *state.View, c *gallery.Channel, number gallery.Version, hosts []state.RolloutHost) error {
	for _, h := range hosts {
		if region := h.Status.Agent.Region; h.Status.Online && view.Region(region) == nil {
			return apply.Invalid("", "", "host %s is in the region %s, which the cluster lacks; correct its file, or pin it",
				h.Ref.Name, region)
		}
	}
	var hostRegions []gallery.RegionName
	empty := true
	moves := false
	for _, region := range view.Regions() {
		stack := c.Stack(region.Name)
		empty = empty && len(stack) == 0
		moves = moves || len(stack) == 0 || stack[0].Version != number
		if slices.ContainsFunc(hosts, func(h state.RolloutHost) bool { return h.Status.Agent.Region == region.Name }) {
			hostRegions = append(hostRegions, region.Name)
		}
	}
	switch {
	case empty:
		return apply.Fail(gallery.ErrConflict, "", "it has no version that an abort could return to; use loggia channel set")
	case !moves:
		return apply.Fail(gallery.ErrConflict, "", "it is already at %s; see loggia host list %s", number, c)
	}
	if err := checkChannelVersion(view, c, number, hostRegions); err != nil {
		return err
	}
	return checkRequiredChannel(view, c, number, nil)
}

// fillWave stores the members of the current wave, and reports whether it has any.
func fillWave(e *apply.Entry, r *gallery.Rollout, hosts []state.RolloutHost) bool {
	wave := len(r.Waves) - 1
	added := state.FillWave(r, wave, hosts)
	if len(added) == 0 {
		return false
	}
	for _, h := range added {
		state.Put(e.Tx, h.Member)
		retryEarlierFailure(e, r, h)
	}
	r.Waves[wave].Started = e.Now()
	r.Waves[wave].Hosts += len(added)
	e.AddNote(fmt.Sprintf("wave %d (%s), hosts: %d", wave+1, r.Plan.Waves[wave], len(added)))
	return true
}

// retryEarlierFailure asks a host that joins a wave to retry, so that an error from before the wave does not count
// against the rollout. The host counts as updating until its agent has acknowledged the retry. A host that is already
// trying to get the version is asked too, because the error of that attempt may not have been reported yet.
func retryEarlierFailure(e *apply.Entry, r *gallery.Rollout, h state.RolloutHost) {
	if e.Knows(feature.RolloutEvidence) && slices.ContainsFunc(h.Status.Images, func(i gallery.HostImage) bool {
		return (i.Error != "" || i.Target == r.Version.String()) && strings.EqualFold(i.Follow, r.String())
	}) {
		host := *h.Host
		host.Retry = e.Index()
		state.Put(e.Tx, &host)
	}
}

// setBusy starts or stops the clock of the current wave.
func setBusy(e *apply.Entry, r *gallery.Rollout, busy bool) {
	r.Busy = r.BusyFor(e.Time)
	r.BusySince = (time.Time{})
	if busy && e.Knows(feature.RolloutEvidence) {
		r.BusySince = e.Time.UTC()
	}
}

// rolloutToChange returns a copy of a rollout, which must be in one of the given states.
func rolloutToChange(view *state.View, t command.RolloutTarget, states ...gallery.RolloutState) (*gallery.Rollout, error) {
	old := view.Rollout(t.Image, t.Channel)
	if old == nil {
		return nil, apply.NotFound("rollout", &gallery.Channel{Image: t.Image, Name: t.Channel})
	}
	if err := apply.CheckPrecondition(t.If, old.String(), old.ETag); err != nil {
		return nil, err
	}
	if !slices.Contains(states, old.State) {
		return nil, apply.Fail(gallery.ErrConflict, old.String(),
			"the rollout of %s is %s; start another, or move the channel with loggia channel set or rollback", old.Version, old.State)
	}
	r := *old
	r.Waves = slices.Clone(r.Waves)
	r.Failures = slices.Clone(r.Failures)
	return &r, nil
}

func rolloutAdvance(e *apply.Entry, c *command.RolloutAdvance) (*apply.None, error) {
	r, err := rolloutToChange(e.View, c.Of, gallery.RolloutRunning)
	if err != nil {
		return nil, err
	}
	e.AddNote(fmt.Sprintf("rollout of %s", r.Version))
	return advance(e, r)
}

// advance stores a rollout in its next wave that adds a host, or else completes it and moves the channel.
func advance(e *apply.Entry, r *gallery.Rollout) (*apply.None, error) {
	setBusy(e, r, true)
	r.SoakEnd = time.Time{}
	r.Busy = 0
	hosts, _ := e.RolloutHosts(r)
	inWave := !slices.ContainsFunc(hosts, func(h state.RolloutHost) bool { return h.Member != nil })
	if inWave {
		fillWave(e, r, hosts)
	}
	for !inWave && len(r.Waves) < len(r.Plan.Waves) {
		r.Waves = append(r.Waves, gallery.WaveRecord{})
		inWave = fillWave(e, r, hosts)
	}
	if inWave {
		putRollout(e.Tx, r)
		return nil, nil
	}
	stopRollout(e.Tx, author{}, *r, gallery.RolloutCompleted, "")
	starter := *e // the channel's history names who released the version
	starter.Principal = r.CreatedBy
	return setChannel(&starter, starterOf(r), &command.ChannelSet{Image: r.Image, Name: r.Channel, Version: &r.Version}, true)
}

func rolloutProgress(e *apply.Entry, c *command.RolloutProgress) (*apply.None, error) {
	states := []gallery.RolloutState{gallery.RolloutRunning}
	if e.Knows(feature.RolloutEvidence) {
		states = append(states, gallery.RolloutHalted)
	}
	r, err := rolloutToChange(e.View, c.Of, states...)
	if err != nil {
		return nil, err
	}

	for _, failure := range c.Failed {
		host := e.Host(gallery.HostRef{Subscription: r.Image.Subscription, Name: failure.Host})
		if host == nil {
			continue
		}
		if m := e.RolloutMember(r, host.ID); m != nil && !m.Failed {
			state.Put(e.Tx, &gallery.RolloutMember{Rollout: r.ID, Host: m.Host, Wave: m.Wave, Failed: true})
			r.Waves[m.Wave].Failed++
			if len(r.Failures) < gallery.MaxRolloutFailures {
				r.Failures = append(r.Failures, failure)
			}
		}
	}

	setBusy(e, r, c.Busy)
	if !c.Soaking {
		r.SoakEnd = time.Time{}
	} else if r.SoakEnd.IsZero() {
		r.SoakEnd = e.Time.UTC().Add(r.Plan.Soak) // the state's time can be ahead of the leader's
	}
	putRollout(e.Tx, r)
	return nil, nil
}

func rolloutStop(e *apply.Entry, c *command.RolloutStop) (*apply.None, error) {
	r, err := rolloutToChange(e.View, c.Of, gallery.RolloutRunning, gallery.RolloutPaused, gallery.RolloutHalted, c.State)
	if err == nil && (r.State == gallery.RolloutRunning || r.Active() && c.State == gallery.RolloutAborted) {
		e.AddNote(fmt.Sprintf("rollout of %s %s (%s)", r.Version, c.State, c.Cause))
		r.Refusal = c.Refusal
		if c.State == gallery.RolloutHalted && e.Event != nil && e.Knows(feature.RolloutEvidence) {
			e.Event.Operation = strings.TrimSuffix(e.Event.Operation, "write") + "halt/action"
		}
		setBusy(e, r, false)
		var by author
		if c.Cause == gallery.RolloutByRequest {
			by = authorOf(e, c.Reason)
		}
		noteReason(e, by.reason)
		stopRollout(e.Tx, by, *r, c.State, c.Cause)
	}
	return nil, err
}

func rolloutResume(e *apply.Entry, c *command.RolloutResume) (*apply.None, error) {
	r, err := rolloutToChange(e.View, c.Of, gallery.RolloutRunning, gallery.RolloutPaused, gallery.RolloutHalted)
	if err != nil {
		return nil, err
	}
	e.AddNote(fmt.Sprintf("rollout of %s resumed", r.Version))

	if r.Cause == gallery.RolloutByFailures {
		apply.Rewrite(e.Tx, e.RolloutMembers(r), func(m *gallery.RolloutMember) (changed bool) {
			changed = m.Failed
			m.Failed = false
			r.Waves[m.Wave].Failed = 0
			return changed
		})
		r.Failures = nil
	}
	if c.MaxFailed != nil {
		r.Plan.MaxFailed = *c.MaxFailed
		e.AddNote(fmt.Sprintf("max failed %d", r.Plan.MaxFailed))
	}

	if r.State != gallery.RolloutRunning {
		setBusy(e, r, true)
		if r.Cause != gallery.RolloutByRequest {
			r.Busy = 0
		}
		r.State = gallery.RolloutRunning
		r.Cause = ""
		r.Refusal = ""
		r.Resumed = e.Index()
	}

	putRollout(e.Tx, r)
	return nil, nil
}

// stopRollout stores a rollout in a state other than running. A soak starts again after that, since nobody has counted
// failures meanwhile.
func stopRollout(tx *state.Tx, by author, r gallery.Rollout, to gallery.RolloutState, cause gallery.RolloutCause) {
	r.State = to
	r.Cause = cause
	r.SoakEnd = time.Time{}
	r.BusySince = time.Time{}
	if apply.Knows(tx.View, feature.RolloutEvidence) {
		recordOutcome(tx, &r)
	}
	if to == gallery.RolloutAborted {
		r.Aborted = withAbort(&r)
	}
	recordSetback(tx, by, &r)
	if !r.Active() {
		dropMembers(tx, &r)
	}
	putRollout(tx, &r)
	logRolloutAlert(tx, &r)
}

// withAbort returns the value of r.Aborted after r itself is aborted: r's version, followed by the latest earlier ones.
func withAbort(r *gallery.Rollout) []gallery.Version {
	return append([]gallery.Version{r.Version}, r.Aborted[:min(len(r.Aborted), gallery.MaxChannelDepth-1)]...)
}

// recordOutcome updates the RolloutOutcome of a version when its rollout stops or completes. If the rollout has ended
// for good, it also sets r.InNoWave to the number of the channel's hosts that were in no wave.
func recordOutcome(tx *state.Tx, r *gallery.Rollout) {
	outcome := tx.RolloutOutcome(gallery.VersionRef{ImageRef: r.Image, Version: r.Version})
	outcome.Passed = tx.HostsPassed(outcome.Version)
	if r.Cause.IsFailure() {
		outcome.FailedOn = r.Channel
	} else if r.State == gallery.RolloutCompleted && outcome.FailedOn == r.Channel {
		outcome.FailedOn = ""
	}
	if r.State == gallery.RolloutAborted && outcome.FailedOn == r.Channel && apply.Knows(tx.View, feature.SkippedFailures) {
		outcome.SkippedByLatest = true
	}
	state.Put(tx, &outcome)
	if !r.Active() {
		hosts, pinned := tx.RolloutHosts(r)
		r.InNoWave = pinned + len(slices.DeleteFunc(hosts, func(h state.RolloutHost) bool { return h.Member != nil }))
	}
}

func putRollout(tx *state.Tx, r *gallery.Rollout) {
	r.ETag, r.Updated = tx.Index(), tx.Now()
	state.Put(tx, r)
	if r.ID == r.ETag || !r.Active() { // the start and the end change what a move or a rollback of the channel does
		channel := *tx.Channel(r.Image, r.Channel)
		channel.ETag = r.ETag
		state.Put(tx, &channel)
	}
}

func dropMembers(tx *state.Tx, r *gallery.Rollout) {
	for _, m := range tx.RolloutMembers(r) {
		state.Delete(tx, m)
	}
}

// abortRollout ends a rollout that another command overrides, and reports whether it was active. r may be nil.
func abortRollout(e *apply.Entry, by author, r *gallery.Rollout, cause gallery.RolloutCause) bool {
	if r.Active() {
		e.AddNote(fmt.Sprintf("rollout of %s on %s aborted", r.Version, r.Channel))
		stopRollout(e.Tx, by, *r, gallery.RolloutAborted, cause)
	}
	return r.Active()
}

// DropFromRollouts runs after a version was deleted or purged. Its abort and outcome stay while it can be restored.
func DropFromRollouts(tx *state.Tx, ref gallery.VersionRef) {
	for _, r := range tx.RolloutsOfImage(ref.ImageRef) {
		if r.Active() && r.Version == ref.Version {
			stopRollout(tx, author{}, *r, gallery.RolloutAborted, gallery.RolloutByDeletion)
		}
		if tx.DeletedVersion(ref) == nil {
			forgetAbort(tx, r.Image, r.Channel, ref.Version)
		}
	}
	if tx.DeletedVersion(ref) == nil {
		state.Delete(tx, &gallery.RolloutOutcome{Version: ref})
	}
}

// forgetAbort lets gallery files declare a version again.
func forgetAbort(tx *state.Tx, image gallery.ImageRef, channel gallery.ChannelName, number gallery.Version) {
	if old := tx.Rollout(image, channel); old != nil && slices.Contains(old.Aborted, number) {
		r := *old
		r.Aborted = without(r.Aborted, number)
		state.Put(tx, &r)
	}
}

// PauseRollouts runs in a recovery. The recovered state may lack failures, an abort or a revocation.
func PauseRollouts(tx *state.Tx) {
	for _, r := range tx.Rollouts() {
		if r.State == gallery.RolloutRunning {
			stopRollout(tx, author{}, *r, gallery.RolloutPaused, gallery.RolloutByRecovery)
		}
	}
}

func without[T comparable](all []T, one T) []T {
	return slices.DeleteFunc(slices.Clone(all), func(other T) bool { return other == one })
}
