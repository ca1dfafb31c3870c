package gallery

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Limits of rollouts.
const (
	MaxWaves           = 20
	MaxSoak            = 30 * 24 * time.Hour
	MaxRolloutFailures = 20 // that are kept with their reasons; all are counted
)

// Wave selects hosts: KEY=VALUE those with a label, and N% as many as bring the rollout to that share of all.
type Wave string

// Label returns the label that the wave selects, and false for a percentage.
func (w Wave) Label() (key, value string, ok bool) { return strings.Cut(string(w), "=") }

// Percent returns the wave's percentage, or 0 if it has none.
func (w Wave) Percent() int {
	digits, isPercent := strings.CutSuffix(string(w), "%")
	if n, err := strconv.ParseUint(digits, 10, 8); isPercent && err == nil && n <= 100 && digits[0] != '0' {
		return int(n)
	}
	return 0
}

// RolloutPlan is how a rollout proceeds.
type RolloutPlan struct {
	Waves          []Wave        `cbor:"1,keyasint"`
	MaxFailed      int           `cbor:"2,keyasint,omitempty"`
	Soak           time.Duration `cbor:"3,keyasint,omitempty"` // after each wave
	AbortOnFailure bool          `cbor:"4,keyasint,omitempty"` // instead of halting
	// Deadline limits Rollout.BusyFor, unless it is 0.
	Deadline time.Duration `cbor:"5,keyasint,omitempty" since:"14"`
}

// Validate checks the plan.
func (p RolloutPlan) Validate() error {
	if len(p.Waves) == 0 || len(p.Waves) > MaxWaves {
		return invalid("waves", "must be 1 to %d, such as ring=canary,10%%,100%%; got %d", MaxWaves, len(p.Waves))
	}
	var f faults
	reached := 0
	for i, w := range p.Waves {
		if key, value, isLabel := w.Label(); isLabel && CheckHostLabels(map[string]string{key: value}) == nil {
			f.unless(!slices.Contains(p.Waves[:i], w), "waves", "%q is listed twice", w)
		} else if w.Percent() == 0 {
			return invalid("waves", "%.80q must be a label such as ring=canary, or a whole percentage from 1%% to 100%%", w)
		} else {
			f.unless(w.Percent() > reached, "waves", "%s must be above %d%%, since percentages are cumulative", w, reached)
			reached = w.Percent()
		}
	}
	last := p.Waves[len(p.Waves)-1]
	f.unless(last.Percent() == 100, "waves", "the last is %q and must be 100%%, since the channel then moves for all hosts", last)
	f.unless(p.MaxFailed >= 0, "maxFailed", "%d must not be negative", p.MaxFailed)
	f.unless(p.Soak >= 0 && p.Soak <= MaxSoak, "soak", "%s must be 0 to 30 days", p.Soak)
	f.unless(p.Deadline >= 0 && p.Deadline <= MaxSoak, "deadline", "%s must be at most 30 days, or 0 for none", p.Deadline)
	return f.err()
}

// RolloutState is the state of a Rollout.
type RolloutState string

// The states of a rollout. In the first three it is active.
const (
	RolloutRunning   RolloutState = "running"
	RolloutPaused    RolloutState = "paused"
	RolloutHalted    RolloutState = "halted"
	RolloutCompleted RolloutState = "completed" // the channel has moved
	RolloutAborted   RolloutState = "aborted"
)

// RolloutCause says why a rollout has stopped.
type RolloutCause string

// The causes.
const (
	RolloutByRequest    RolloutCause = "request"
	RolloutByFailures   RolloutCause = "failures"
	RolloutByRefusal    RolloutCause = "refusal" // of its next step, as by a lock
	RolloutByRecovery   RolloutCause = "recovery"
	RolloutByRevocation RolloutCause = "revocation"
	RolloutByDeletion   RolloutCause = "deletion" // of its version
	RolloutByMove       RolloutCause = "move"
	RolloutByRollback   RolloutCause = "rollback"
	RolloutByDeadline   RolloutCause = "deadline"
)

// IsFailure reports whether the cause counts against the version.
func (c RolloutCause) IsFailure() bool { return c == RolloutByFailures || c == RolloutByDeadline }

// Rollout gives a version to a growing set of a channel's hosts, and then moves the channel. A channel keeps its last one.
type Rollout struct {
	Image   ImageRef     `cbor:"1,keyasint"`
	Channel ChannelName  `cbor:"2,keyasint"`
	ID      uint64       `cbor:"3,keyasint"` // the index of the Raft entry that started it
	Version Version      `cbor:"4,keyasint"`
	Plan    RolloutPlan  `cbor:"5,keyasint"`
	State   RolloutState `cbor:"6,keyasint"`
	Cause   RolloutCause `cbor:"7,keyasint,omitempty"`
	Refusal string       `cbor:"8,keyasint,omitempty"` // the error, for RolloutByRefusal
	// Waves are those that have started or were skipped. There is at least one, and the last is the current one.
	Waves    []WaveRecord     `cbor:"9,keyasint"`
	SoakEnd  time.Time        `cbor:"10,keyasint,omitzero"` // set while the current wave soaks
	Failures []RolloutFailure `cbor:"11,keyasint,omitempty"`
	Resumed  uint64           `cbor:"12,keyasint,omitempty"` // the index of the last resume
	// Aborted lists the recent versions whose last rollout on this channel was aborted, newest first.
	Aborted   []Version `cbor:"13,keyasint,omitempty"`
	ETag      uint64    `cbor:"14,keyasint"`
	Created   time.Time `cbor:"15,keyasint,omitzero"`
	CreatedBy string    `cbor:"16,keyasint,omitempty"`
	Updated   time.Time `cbor:"17,keyasint,omitzero"`

	// Busy and BusySince are the clock of the current wave, which BusyFor reads. Busy is the time counted so far.
	// BusySince is when the clock was last started, or zero while it is stopped.
	Busy      time.Duration `cbor:"18,keyasint,omitempty" since:"14"`
	BusySince time.Time     `cbor:"19,keyasint,omitzero" since:"14"`
	InNoWave  int           `cbor:"20,keyasint,omitempty" since:"14"` // hosts of the channel at the end, with the pinned ones

	CreatedByName string `cbor:"21,keyasint,omitempty" since:"20"`
	Reason        string `cbor:"22,keyasint,omitempty" since:"20"`
	// Setbacks has the starts, halts and aborts of the channel's recent rollouts that were halted or aborted, newest first.
	// They are apart from Channel.History, which names only versions that the channel has served.
	Setbacks []ChannelMove `cbor:"23,keyasint,omitempty" since:"20"`
}

// BusyFor returns how long the current wave has taken, without soaks, pauses and waits for download windows.
func (r *Rollout) BusyFor(now time.Time) time.Duration {
	if r.BusySince.IsZero() {
		return r.Busy
	}
	return r.Busy + max(now.Sub(r.BusySince), 0)
}

// RolloutOutcome is what a version's rollouts have shown. It outlives them and their channels.
type RolloutOutcome struct {
	Version  VersionRef  `cbor:"1,keyasint"`
	FailedOn ChannelName `cbor:"2,keyasint,omitempty"` // of the last failure, until a rollout on that channel completes
	Passed   int         `cbor:"3,keyasint,omitempty"` // the most hosts on which it had passed a check when one stopped
	// SkippedByLatest is set when a rollout that has failed is aborted, and cleared when a channel is set to the version.
	SkippedByLatest bool `cbor:"4,keyasint,omitempty" since:"20"`
}

// WaveRecord is what has happened in a wave.
type WaveRecord struct {
	Started time.Time `cbor:"1,keyasint,omitzero"`
	Hosts   int       `cbor:"2,keyasint,omitempty"`
	Failed  int       `cbor:"3,keyasint,omitempty"` // including those that have recovered
}

// RolloutFailure is a member's first failure.
type RolloutFailure struct {
	Host   string `cbor:"1,keyasint"`
	Reason string `cbor:"2,keyasint,omitempty"`
}

// RolloutMember is a host in a started wave of an active rollout.
type RolloutMember struct {
	Rollout uint64 `cbor:"1,keyasint"`
	Host    HostID `cbor:"2,keyasint"`
	Wave    int    `cbor:"3,keyasint,omitempty"` // the index in Rollout.Waves
	Failed  bool   `cbor:"4,keyasint,omitempty"` // it is counted in WaveRecord.Failed
}

// Active reports whether a rollout exists and has not ended.
func (r *Rollout) Active() bool {
	return r != nil && r.State != RolloutCompleted && r.State != RolloutAborted
}

// Failed counts the members that have failed since the start, or since the last halt was resumed.
func (r *Rollout) Failed() (n int) {
	for _, w := range r.Waves {
		n += w.Failed
	}
	return n
}

// String returns gallery/image/channel.
func (r *Rollout) String() string { return r.Image.String() + "/" + string(r.Channel) }
