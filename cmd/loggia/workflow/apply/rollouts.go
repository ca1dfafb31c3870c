package apply

import (
	"context"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
)

// rollingMark precedes the version of an active rollout in the description of a stored channel.
const rollingMark = " and rolling out "

// rollingOut returns the version of a stored channel's active rollout, or "".
func (ch *Channel) rollingOut() string {
	_, version, _ := strings.Cut(ch.Version, rollingMark)
	return version
}

func (ch *Channel) rolloutRequest() v1.WaveRolloutRequest {
	r := v1.WaveRolloutRequest{
		Version:   ch.Version,
		Waves:     ch.Waves,
		MaxFailed: ch.MaxFailed,
		Soak:      ch.Soak.String(),
		OnFailure: ch.OnFailure,
	}
	if ch.Deadline != 0 {
		r.Deadline = ch.Deadline.String()
	}
	return r
}

// supersedes reports whether a new rollout can replace the channel's active rollout in one request, without an abort.
// It cannot if the required signing key changes, since the new key may not have signed the version of the active
// rollout.
func (ch *Channel) supersedes(c *Change) bool {
	return c.old.(*Channel).rollingOut() != "" && !c.changes("requiredKey")
}

func (ch *Channel) validateWaves(at address) (err error) {
	switch {
	case ch.Waves == nil && ch.MaxFailed == 0 && ch.Soak == 0 && ch.Deadline == 0 && ch.OnFailure == "":
	case definitionIn(at.scope).kind == kindApplication:
		err = invalidf("waves", "hosts follow only images; remove the rollout's keys from this application")
	default:
		_, err = ch.rolloutRequest().Plan()
	}
	return err
}

// rollsOut reports whether a change starts a rollout. A channel's first version needs none, and neither does the one that
// it serves.
func (ch *Channel) rollsOut(c *Change) bool {
	old, _ := c.old.(*Channel)
	return len(ch.Waves) > 0 && c.changes("version") && old != nil && old.Version != "" && !slices.Equal(old.versions(), ch.versions())
}

// adoptRollout accepts the active rollout of the declared version in place of that version.
func (ch *Channel) adoptRollout(ctx context.Context, s *session, c *Change) error {
	r, err := s.Client.WaveRollout(ctx, c.gallery, c.definition, c.name)
	if err != nil {
		return err
	}
	if r.State == v1.RolloutHalted || r.State == v1.RolloutAborted {
		return refusef(gallery.ErrConflict, "version", "the rollout of %s is %s: %s; declare another version, or see "+
			"loggia rollout status %s", r.Version, r.State, r.Note, c.title())
	}
	c.warnf("the rollout of %s is %s in wave %d of %d, with the settings of its start", r.Version, r.State, r.Wave, len(r.Waves))
	ch.Version = c.old.(*Channel).Version
	return nil
}

// checkRollout keeps a file that nobody has updated from repeating an aborted rollout, and says what a move does to rollouts.
func (ch *Channel) checkRollout(ctx context.Context, s *session, c *Change) error {
	last, err := s.Client.WaveRollout(ctx, c.gallery, c.definition, c.name)
	if err := ignoreNotFound(err); err != nil {
		return err
	}
	if slices.Contains(last.Aborted, ch.Version) {
		return refusef(gallery.ErrConflict, "version", "the rollout of %s was aborted; declare another version, or start it again with "+
			"loggia rollout start %s %[1]s", ch.Version, c.title())
	}

	if active := c.old.(*Channel).rollingOut(); active != "" {
		c.warnDestructive("this aborts the rollout of %s", active)
	}
	if !ch.rollsOut(c) {
		return nil
	}

	c.warnf("this starts a rollout in the waves %s; the channel moves when it is done", strings.Join(ch.Waves, ", "))
	request := ch.rolloutRequest()
	request.DryRun, request.Supersede = true, ch.supersedes(c)
	planned, err := s.Client.StartRollout(ctx, c.gallery, c.definition, c.name, request, client.Precondition{})
	switch gallery.KindOf(err) { // other refusals are for what the plan itself may change, or for a caller who may only read
	case gallery.ErrInvalid, gallery.ErrNotAllowed, gallery.ErrNotFound:
		return refusef(gallery.KindOf(err), "version", "%s", rule(err))
	}

	if planned.Note != "" {
		c.warnf("%s", planned.Note)
	}
	for _, warning := range planned.Warnings {
		if !slices.Contains(c.Warnings, warning) {
			c.warnf("%s", warning)
		}
	}
	return nil
}

// startRollout replaces any active rollout. New requirements come first, so that they apply to the version.
func (ch *Channel) startRollout(ctx context.Context, s *session, c *Change, unchanged client.Precondition) error {
	request := ch.rolloutRequest()
	request.Supersede = ch.supersedes(c)
	if c.old.(*Channel).rollingOut() != "" && !request.Supersede {
		aborted, err := s.Client.AbortRollout(ctx, c.gallery, c.definition, c.name, client.Precondition{})
		if err != nil {
			return err
		}
		unchanged.IfMatch = aborted.ETag // the end of a rollout gives the channel the same etag
	}
	if c.changes("requiredKey") || c.changes("requiredChannel") {
		set, err := s.Client.SetChannel(ctx, c.gallery, c.definition, c.name, v1.ChannelRequest{
			RequiredKey:     ifChanged(c, "requiredKey", ch.RequiredKey),
			RequiredChannel: ifChanged(c, "requiredChannel", ch.RequiredChannel),
		}, unchanged)
		if err != nil {
			return err
		}
		unchanged.IfMatch = set.ETag
	}
	_, err := s.Client.StartRollout(ctx, c.gallery, c.definition, c.name, request, unchanged)
	return err
}
