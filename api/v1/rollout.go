package v1

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"loggia/gallery"
	"loggia/internal/textinput"
)

// The states of a WaveRollout.
const (
	RolloutRunning   = "running"
	RolloutPaused    = "paused"
	RolloutHalted    = "halted"    // by failures, its deadline or a refusal; it needs a resume or an abort
	RolloutCompleted = "completed" // the channel has moved
	RolloutAborted   = "aborted"
	RolloutPlanned   = "planned" // the result of a dry run
)

// The states of a Wave. The current wave of a rollout that has stopped has the rollout's state.
const (
	WavePending = "pending"
	WaveWaiting = "waiting" // it has no host
	WaveRunning = "running"
	WaveSoaking = "soaking"
	WaveDone    = "done"
	WaveSkipped = "skipped" // it added no host, a promotion went past it, or an abort came first
)

// WaveRolloutRequest starts a rollout.
type WaveRolloutRequest struct {
	Version   string   `json:"version"`
	Waves     []string `json:"waves"` // each KEY=VALUE or a cumulative percentage; the last is 100%
	MaxFailed int      `json:"maxFailed,omitempty"`
	Soak      string   `json:"soak,omitempty"`      // after each wave, such as 30m
	OnFailure string   `json:"onFailure,omitempty"` // halt (the default) or abort
	DryRun    bool     `json:"dryRun,omitempty"`
	// Deadline fails the rollout if a wave takes longer, without soaks, pauses and waits for download windows.
	Deadline string `json:"deadline,omitempty"`
	// Supersede replaces an active rollout. Unless that has failed, it does not count as aborted.
	Supersede bool   `json:"supersede,omitempty"`
	Reason    string `json:"reason,omitempty"` // one line of up to 256 bytes, for the history and the activity log
}

// Plan checks and converts the request's settings.
func (r WaveRolloutRequest) Plan() (p gallery.RolloutPlan, err error) {
	p.MaxFailed = r.MaxFailed
	p.AbortOnFailure = r.OnFailure == "abort"
	for _, wave := range r.Waves {
		p.Waves = append(p.Waves, gallery.Wave(strings.TrimSpace(wave)))
	}
	if p.Soak, err = textinput.ParseDuration(cmp.Or(r.Soak, "0s")); err != nil {
		return p, &gallery.Error{Kind: gallery.ErrInvalid, Field: "soak", Message: err.Error()}
	}
	if p.Deadline, err = textinput.ParseDuration(cmp.Or(r.Deadline, "0s")); err != nil {
		return p, &gallery.Error{Kind: gallery.ErrInvalid, Field: "deadline", Message: err.Error()}
	}
	if r.OnFailure != "" && r.OnFailure != "halt" && !p.AbortOnFailure {
		return p, &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Field:   "onFailure",
			Message: fmt.Sprintf("%.40q must be halt or abort", r.OnFailure),
		}
	}
	return p, p.Validate()
}

// RolloutResume resumes a rollout.
type RolloutResume struct {
	MaxFailed *int `json:"maxFailed,omitempty"` // replaces the rollout's
}

// RolloutPromotion ends the soak of a rollout.
type RolloutPromotion struct {
	All bool `json:"all,omitempty"` // give the version to all remaining hosts in the last wave, without another soak
}

// WaveRollout gives a version to the hosts of a channel in waves, and then moves the channel.
type WaveRollout struct {
	Channel string `json:"channel"`      // GALLERY/IMAGE/CHANNEL
	ID      string `json:"id,omitempty"` // differs for each start
	Version string `json:"version"`
	State   string `json:"state"`
	Note    string `json:"note,omitempty"` // why it has stopped, or what it waits for
	// Warnings about the plan and the version are only in the response to a start or a dry run.
	Warnings []string `json:"warnings,omitempty"`

	MaxFailed int    `json:"maxFailed"`
	Soak      string `json:"soak,omitempty"`
	OnFailure string `json:"onFailure"`
	Deadline  string `json:"deadline,omitempty"`

	Wave    int       `json:"wave"` // the current one, from 1
	Waves   []Wave    `json:"waves"`
	SoakEnd time.Time `json:"soakEnd,omitzero"`
	// Failed counts the hosts that have failed, even if they have recovered. Failures has the first 20, and until the end
	// up to 200 with those that still fail. It is for callers who may read hosts or move the channel.
	Failed   int              `json:"failed"`
	Failures []RolloutFailure `json:"failures,omitempty"`
	// Offline and Pinned count the hosts that are in no wave for these reasons, until the rollout ends.
	Offline int `json:"offline,omitempty"`
	Pinned  int `json:"pinned,omitempty"`
	// InNoWave counts the channel's hosts that were in no wave when the rollout ended, unless that was before its last wave.
	InNoWave int `json:"inNoWave,omitempty"`
	// Aborted lists the last 20 versions whose rollout on this channel was aborted and not started again.
	Aborted []string `json:"aborted,omitempty"`

	Started   time.Time `json:"started,omitzero"`
	StartedBy string    `json:"startedBy,omitempty"`
	Updated   time.Time `json:"updated,omitzero"`
	ETag      string    `json:"etag,omitempty"`

	StartedByName string `json:"startedByName,omitempty"`
	Reason        string `json:"reason,omitempty"` // that was given at the start
}

// Wave is one step of a WaveRollout. The hosts of a pending one are a forecast.
type Wave struct {
	Selects string    `json:"selects"` // KEY=VALUE or a percentage
	State   string    `json:"state"`
	Started time.Time `json:"started,omitzero"`
	Hosts   int       `json:"hosts"`
	// The present states of its hosts. After the rollout's end only Failed is set, and counts as WaveRollout.Failed does.
	Ready    int `json:"ready"`
	Updating int `json:"updating"`
	Failed   int `json:"failed"`
	// Recovered counts the rest of the wave's part in WaveRollout.Failed: hosts that no longer fail, or have left.
	Recovered int `json:"recovered,omitempty"`
	// Names has up to 20 hosts, the failed and the updating ones first. It is restricted like WaveRollout.Failures.
	Names []string `json:"names,omitempty"`
}

// RolloutFailure is a host's first failure in a rollout.
type RolloutFailure struct {
	Host   string `json:"host"`
	Reason string `json:"reason"`
}

// ActiveRollout is a WaveRollout that has not ended.
type ActiveRollout struct {
	ID      string `json:"id"`
	Version string `json:"version"`
	State   string `json:"state"`
}
