package hostview

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/textinput"
)

const (
	maxWaveNames = 20  // in v1.Wave.Names
	maxFailures  = 200 // in v1.WaveRollout.Failures
)

// Progress is where the hosts of an active rollout stand.
type Progress struct {
	// Failures are the members that fail now, and NewFailures those that the rollout has not counted yet.
	Failures, NewFailures []gallery.RolloutFailure
	// Ready, Updating and Failed count the members of all started waves.
	Ready, Updating, Failed int

	rollout  *gallery.Rollout
	hosts    []state.RolloutHost
	pinned   int
	waves    []map[string][]string // the names of each started wave's members, by state
	windowed int                   // updating members that wait for their download window
	lagging  []string              // regions of updating members in which the version is not complete
	blocked  []string              // regions of updating members in which a replica has failed

	uncounted                map[int]int // NewFailures by wave
	switched                 int         // members that run the version and have not failed
	checking, failedChecking int         // members that have a check
}

// Progress evaluates the members of a rollout. A silent one has failed. All readers share the result until the state changes it.
func (f *Fleet) Progress(r *gallery.Rollout) Progress {
	type key struct{ *gallery.Rollout }
	return state.Derive(f.view, key{r}, func(v *state.View) Progress { return New(v).progress(r) })
}

func (f *Fleet) progress(r *gallery.Rollout) Progress {
	p := Progress{rollout: r, uncounted: map[int]int{}}
	for range r.Waves {
		p.waves = append(p.waves, map[string][]string{})
	}

	p.hosts, p.pinned = f.view.RolloutHosts(r)
	name := r.String()
	version := r.Version.String()
	damaged := failedRegions(f.view, r)
	for _, h := range p.hosts {
		if h.Member == nil {
			continue
		}

		s := f.summarize(h.Host, func(_ *gallery.Host, i *gallery.HostImage) bool {
			return !i.Retired && strings.EqualFold(i.Follow, name)
		})
		hostState := s.state()
		e := s.images[0]
		if hostState == v1.HostFailed && !h.Status.Contact.After(r.Waves[h.Member.Wave].Started) && !slices.ContainsFunc(s.images,
			func(e evaluation) bool {
				return e.obstacle != "" || e.report.Target == version || e.report.Current == version
			}) {
			hostState = v1.HostUpdating // the error is from before its wave, and it has not tried the version yet
		}

		switch {
		case hostState == v1.HostFailed || hostState == v1.HostOffline:
			failure := gallery.RolloutFailure{Host: h.Ref.Name, Reason: s.failure()}
			hostState = v1.HostFailed
			p.Failed = p.Failed + 1
			p.Failures = append(p.Failures, failure)
			if !h.Member.Failed {
				p.NewFailures = append(p.NewFailures, failure)
				p.uncounted[h.Member.Wave]++
			}
		case hostState == v1.HostReady && e.version == version: // a stopped rollout holds some members back
			p.Ready++
		default:
			hostState = v1.HostUpdating
			p.Updating = p.Updating + 1
			p.noteWait(e, string(h.Status.Agent.Region), damaged)
		}

		if hostState != v1.HostFailed && e.version == version && e.switched() { // it may be withdrawing another version
			p.switched++
		}
		if hasCheck(h, name) {
			p.checking++
			if hostState == v1.HostFailed {
				p.failedChecking++
			}
		}
		p.waves[h.Member.Wave][hostState] = append(p.waves[h.Member.Wave][hostState], h.Ref.Name)
	}
	return p
}

// noteWait records what an updating member waits for.
func (p *Progress) noteWait(e evaluation, region string, damaged []string) {
	if e.report.Window != "" {
		p.windowed++
	} else if e.replicating && !slices.Contains(p.lagging, region) {
		p.lagging = append(p.lagging, region)
	}
	if slices.Contains(damaged, region) && !e.switched() && !slices.Contains(p.blocked, region) {
		p.blocked = append(p.blocked, region)
	}
}

// failure says why a host has failed or is offline.
func (s summary) failure() string {
	for _, e := range s.images {
		if e.state == v1.HostFailed {
			return cmp.Or(e.obstacle, e.report.Error, "it has not withdrawn a revoked version that it holds under another name")
		}
	}
	return "it went offline"
}

func (p Progress) empty() bool { return p.Ready+p.Updating+p.Failed == 0 }

// Proven reports whether a member runs the version and has not failed.
func (p Progress) Proven() bool { return p.switched > 0 }

// Disproven reports whether the rollout must stop, however many failures its plan allows. That is the case if all its
// hosts fail. In the first wave, it is also the case if some hosts run a check and all of those fail.
func (p Progress) Disproven() bool {
	return p.Failed > 0 && p.Ready+p.Updating == 0 || len(p.waves) == 1 && p.checking > 0 && p.failedChecking == p.checking
}

// AwaitsWindows reports whether only download windows hold up the wave.
func (p Progress) AwaitsWindows() bool { return p.windowed > 0 && p.windowed == p.Updating }

// CanFill reports whether the rollout has no member, and its current wave would now add one.
func (p Progress) CanFill() bool {
	return p.empty() && len(state.FillWave(p.rollout, len(p.waves)-1, slices.Clone(p.hosts))) > 0
}

// current returns the state of a running rollout's wave, and what it waits for.
func (p Progress) current() (waveState, note string) {
	r := p.rollout
	switch {
	case p.empty():
		return v1.WaveWaiting, fmt.Sprintf("waiting for a host: no online, unpinned host of the channel matches %s",
			r.Plan.Waves[len(p.waves)-1])
	case len(p.blocked) > 0:
		return v1.WaveRunning, "waiting for the repair of the version's failed replica in " + strings.Join(p.blocked, ", ")
	case len(p.lagging) > 0:
		return v1.WaveRunning, "waiting for the version to be replicated to " + strings.Join(p.lagging, ", ")
	case p.windowed > 0 && !p.AwaitsWindows():
		return v1.WaveRunning, fmt.Sprintf("waiting for the download window of %d of the hosts, and for %d more to update",
			p.windowed, p.Updating-p.windowed)
	case p.windowed > 0:
		return v1.WaveRunning, fmt.Sprintf("waiting for the download window of %d of the hosts", p.windowed)
	case p.Updating == 0 && !r.SoakEnd.IsZero():
		return v1.WaveSoaking, "soaking until " + r.SoakEnd.UTC().Format(time.DateTime+" MST")
	}
	return v1.WaveRunning, ""
}

// StopReason says why a rollout has stopped, or returns "".
func StopReason(r *gallery.Rollout) string {
	if r.Cause == gallery.RolloutByFailures && r.Failed() <= r.Plan.MaxFailed {
		return fmt.Sprintf("%d of its hosts failed, including all of the first wave that could test the version", r.Failed())
	}
	return map[gallery.RolloutCause]string{
		gallery.RolloutByRequest:    "stopped on request",
		gallery.RolloutByFailures:   fmt.Sprintf("%d of its hosts failed, and the limit is %d", r.Failed(), r.Plan.MaxFailed),
		gallery.RolloutByRefusal:    "its next step was refused: " + r.Refusal,
		gallery.RolloutByRecovery:   "the cluster was restored or recovered; check the version, then resume or abort",
		gallery.RolloutByRevocation: "the version was revoked",
		gallery.RolloutByDeletion:   "the version was deleted",
		gallery.RolloutByMove:       "the channel was set",
		gallery.RolloutByRollback:   "the channel was rolled back",
		gallery.RolloutByDeadline:   "a wave took longer than the deadline of " + textinput.FormatDuration(r.Plan.Deadline),
	}[r.Cause]
}

// Active returns nil unless a rollout, which may be nil, is active.
func Active(r *gallery.Rollout) *v1.ActiveRollout {
	if !r.Active() {
		return nil
	}
	return &v1.ActiveRollout{ID: strconv.FormatUint(r.ID, 10), Version: r.Version.String(), State: string(r.State)}
}

// DescribeRollout returns a rollout with the names of hosts. One without a started wave is a dry run.
func (f *Fleet) DescribeRollout(r *gallery.Rollout) v1.WaveRollout {
	type key struct{ *gallery.Rollout }
	out := state.Derive(f.view, key{r}, func(v *state.View) v1.WaveRollout { return New(v).describeRollout(r) })
	out.Waves = slices.Clone(out.Waves) // callers hide the names
	return out
}

func (f *Fleet) describeRollout(r *gallery.Rollout) v1.WaveRollout {
	out := v1.WaveRollout{
		Channel:   r.String(),
		Version:   r.Version.String(),
		State:     v1.RolloutPlanned,
		Note:      StopReason(r),
		MaxFailed: r.Plan.MaxFailed,
		OnFailure: "halt",
		Wave:      len(r.Waves),
		SoakEnd:   r.SoakEnd,
		Failed:    r.Failed(),
		Started:   r.Created,
		StartedBy: r.CreatedBy,
		Updated:   r.Updated,
	}

	if len(r.Waves) == len(r.Plan.Waves) { // after an earlier abort, the count includes the hosts of the later waves
		out.InNoWave = r.InNoWave
	}
	if len(r.Waves) > 0 {
		out.State = string(r.State)
		out.ID = strconv.FormatUint(r.ID, 10)
		out.ETag = strconv.FormatUint(r.ETag, 10)
	}

	if r.Plan.Soak > 0 {
		out.Soak = textinput.FormatDuration(r.Plan.Soak)
	}
	if r.Plan.Deadline > 0 {
		out.Deadline = textinput.FormatDuration(r.Plan.Deadline)
	}
	if r.Plan.AbortOnFailure {
		out.OnFailure = "abort"
	}

	for _, failure := range r.Failures {
		out.Failures = append(out.Failures, v1.RolloutFailure(failure))
	}
	for _, version := range r.Aborted {
		out.Aborted = append(out.Aborted, version.String())
	}
	for i := range r.Plan.Waves {
		out.Waves = append(out.Waves, recordedWave(r, i))
	}

	if r.Active() {
		p := f.Progress(r)
		p.addTo(&out)
		out.Warnings = f.lastingWarnings(r, p.hosts)
	} else if r.Cause != gallery.RolloutByRevocation && slices.Contains(r.Aborted, r.Version) {
		hosts, _ := f.view.RolloutHosts(r)
		out.Warnings = f.lastingWarnings(r, hosts)
	}
	return out
}

// recordedWave describes a wave by the rollout's row alone.
func recordedWave(r *gallery.Rollout, i int) v1.Wave {
	w := v1.Wave{Selects: string(r.Plan.Waves[i]), State: v1.WavePending}
	if i < len(r.Waves) {
		w.Started = r.Waves[i].Started
		w.Hosts = r.Waves[i].Hosts
		w.Failed = r.Waves[i].Failed
	}
	switch {
	case i >= len(r.Waves) && r.Active():
	case i == len(r.Waves)-1 && r.State != gallery.RolloutCompleted:
		w.State = string(r.State)
	case w.Hosts == 0:
		w.State = v1.WaveSkipped
	default:
		w.State = v1.WaveDone
	}
	return w
}

// addTo adds the present states of the members, and a forecast of the pending waves.
func (p Progress) addTo(out *v1.WaveRollout) {
	out.Failed += len(p.NewFailures)
	for _, failure := range p.Failures {
		listed := func(f v1.RolloutFailure) bool { return f.Host == failure.Host }
		if len(out.Failures) < maxFailures && !slices.ContainsFunc(out.Failures, listed) {
			out.Failures = append(out.Failures, v1.RolloutFailure(failure))
		}
	}

	hosts := slices.Clone(p.hosts)
	for i := range out.Waves {
		w := &out.Waves[i]
		if i < len(p.waves) {
			failed := p.waves[i][v1.HostFailed]
			updating := p.waves[i][v1.HostUpdating]
			ready := p.waves[i][v1.HostReady]
			w.Recovered = w.Failed + p.uncounted[i] - len(failed)
			w.Failed = len(failed)
			w.Updating = len(updating)
			w.Ready = len(ready)
			w.Names = slices.Concat(failed, updating, ready)
		} else {
			for _, h := range state.FillWave(p.rollout, i, hosts) {
				w.Names = append(w.Names, h.Ref.Name)
			}
			slices.Sort(w.Names)
		}
		w.Hosts = len(w.Names)
		w.Names = w.Names[:min(len(w.Names), maxWaveNames)]
	}

	out.Pinned, out.Offline = p.pinned, len(slices.DeleteFunc(hosts, func(h state.RolloutHost) bool { return h.Member != nil }))
	if out.State == v1.RolloutRunning {
		out.Waves[len(p.waves)-1].State, out.Note = p.current()
	} else if first := out.Waves[0]; out.State == v1.RolloutPlanned && first.Hosts == 0 {
		out.Note = "it would wait for a host: no online, unpinned host of the channel matches " + first.Selects
	}
}
