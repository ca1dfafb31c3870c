package command

import (
	"slices"

	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindRolloutStart    Kind = 670
	KindRolloutStop     Kind = 671
	KindRolloutResume   Kind = 672
	KindRolloutAdvance  Kind = 673
	KindRolloutProgress Kind = 674
	KindRolloutPromote  Kind = 675
)

// The leader also proposes RolloutStop and RolloutAdvance. As user commands they are admitted and logged like any other
// write of the channel.
var rolloutDefs = []Def{
	declare[RolloutStart, noValue]("rollout.start", feature.Rollouts, byUser),
	declare[RolloutStop, noValue]("rollout.stop", feature.Rollouts, byUser),
	declare[RolloutResume, noValue]("rollout.resume", feature.Rollouts, byUser),
	declare[RolloutAdvance, noValue]("rollout.advance", feature.Rollouts, byUser),
	declare[RolloutProgress, noValue]("rollout.progress", feature.Rollouts, byLeader),
	declare[RolloutPromote, noValue]("rollout.promote", feature.RolloutPromotion, byUser),
}

// RolloutTarget names the channel of a rollout.
type RolloutTarget struct {
	Image   gallery.ImageRef    `cbor:"1,keyasint"`
	Channel gallery.ChannelName `cbor:"2,keyasint"`
	If      Precondition        `cbor:"3,keyasint,omitzero"` // on the rollout; for RolloutStart, on the channel
}

// RolloutStart starts a rollout and its first wave. It fails as ChannelSet would, and with ErrConflict if the channel has
// an active rollout, no version or this version.
type RolloutStart struct {
	Of      RolloutTarget       `cbor:"1,keyasint"`
	Version gallery.Version     `cbor:"2,keyasint"`
	Plan    gallery.RolloutPlan `cbor:"3,keyasint"`
	// Supersede ends an active rollout instead of failing. That one counts as aborted only if it has failed.
	Supersede bool   `cbor:"4,keyasint,omitempty" since:"14"`
	Reason    string `cbor:"5,keyasint,omitempty" since:"20"`
}

// RolloutStop pauses, halts or aborts a rollout. A repeat changes nothing, and neither does pausing a halted one.
type RolloutStop struct {
	Of      RolloutTarget        `cbor:"1,keyasint"`
	State   gallery.RolloutState `cbor:"2,keyasint"`
	Cause   gallery.RolloutCause `cbor:"3,keyasint"`
	Refusal string               `cbor:"4,keyasint,omitempty"`
	Reason  string               `cbor:"5,keyasint,omitempty" since:"20"` // the user's
}

// RolloutResume lets a rollout run again. If failures have halted it, they are counted from scratch.
type RolloutResume struct {
	Of        RolloutTarget `cbor:"1,keyasint"`
	MaxFailed *int          `cbor:"2,keyasint,omitempty"` // replaces the plan's
}

// RolloutAdvance starts the next wave that adds a host, or else moves the channel. If the rollout has no member, it fills
// the current wave instead.
type RolloutAdvance struct {
	Of RolloutTarget `cbor:"1,keyasint"`
}

// RolloutProgress records failures, and whether the current wave is soaking.
type RolloutProgress struct {
	Of      RolloutTarget            `cbor:"1,keyasint"`
	Failed  []gallery.RolloutFailure `cbor:"2,keyasint,omitempty"`
	Soaking bool                     `cbor:"3,keyasint,omitempty"`
	Busy    bool                     `cbor:"4,keyasint,omitempty" since:"14"` // the time counts towards Rollout.BusyFor
}

// RolloutPromote is a RolloutAdvance that does not wait for the soak. It fails with ErrConflict unless the rollout is
// running, within its limit of failures, and still in the wave that the proposer has evaluated.
type RolloutPromote struct {
	Of   RolloutTarget `cbor:"1,keyasint"`
	ID   uint64        `cbor:"2,keyasint"` // of the rollout
	Wave int           `cbor:"3,keyasint"` // from 1
	// Obstacle, if set, says why the state of the wave's hosts does not allow the promotion, and makes the command fail. The
	// proposer does not refuse the request itself, because it may be the retry of a promotion that has succeeded.
	Obstacle string `cbor:"4,keyasint,omitempty"`
	All      bool   `cbor:"5,keyasint,omitempty"` // skip to the last wave, which then has no soak
}

func (*RolloutStart) Kind() Kind    { return KindRolloutStart }
func (*RolloutStop) Kind() Kind     { return KindRolloutStop }
func (*RolloutResume) Kind() Kind   { return KindRolloutResume }
func (*RolloutAdvance) Kind() Kind  { return KindRolloutAdvance }
func (*RolloutProgress) Kind() Kind { return KindRolloutProgress }
func (*RolloutPromote) Kind() Kind  { return KindRolloutPromote }

func (t RolloutTarget) check() error {
	if t.Image.Kind != gallery.ArtifactImage {
		return invalid("image", "hosts follow only images; move an application's channel with loggia channel set")
	}
	return checkChannel(t.Image, t.Channel, nil)
}

func (c *RolloutStart) Check() error {
	return first(c.Of.check(), c.Plan.Validate(), gallery.CheckReleaseReason(c.Reason))
}

func (c *RolloutAdvance) Check() error  { return c.Of.check() }
func (c *RolloutProgress) Check() error { return c.Of.check() }
func (c *RolloutPromote) Check() error  { return c.Of.check() }

func (c *RolloutStop) Check() error {
	if !slices.Contains([]gallery.RolloutState{gallery.RolloutPaused, gallery.RolloutHalted, gallery.RolloutAborted}, c.State) {
		return invalid("state", "must be paused, halted or aborted")
	}
	return first(c.Of.check(), gallery.CheckReleaseReason(c.Reason))
}

func (c *RolloutResume) Check() error {
	if c.MaxFailed != nil && *c.MaxFailed < 0 {
		return invalid("maxFailed", "%d must not be negative", *c.MaxFailed)
	}
	return c.Of.check()
}

func (t RolloutTarget) write(r Resolver) Action { return channelTarget(r, t.Image, t.Channel).write() }

func (c *RolloutStart) Action(r Resolver) Action   { return c.Of.write(r) }
func (c *RolloutStop) Action(r Resolver) Action    { return c.Of.write(r) }
func (c *RolloutResume) Action(r Resolver) Action  { return c.Of.write(r) }
func (c *RolloutAdvance) Action(r Resolver) Action { return c.Of.write(r) }
func (c *RolloutPromote) Action(r Resolver) Action { return c.Of.write(r) }

// IgnoresLocks implements LockExempt: stopping leaves the channel as the lock found it.
func (*RolloutStop) IgnoresLocks() {}
