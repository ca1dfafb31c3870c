package apply

import (
	"context"
	"slices"

	"loggia/api/v1"
	"loggia/gallery"
)

// planRequiredChannels makes each channel move after the one that it requires, and refuses the moves that the
// requirement would stop.
func (s *session) planRequiredChannels(ctx context.Context, changes []*Change) error {
	moves := map[address]*Change{}
	for _, c := range changes {
		if c.kind == kindChannel && c.Action != Delete && c.problem == nil && c.changes("version") {
			moves[c.key()] = c
		}
	}
	for _, c := range moves {
		for source := moves[c.required()]; source != nil && c.sources < gallery.MaxChannels; source = moves[source.required()] {
			c.sources++
		}
	}
	for _, c := range moves {
		ch := c.settings.(*Channel)
		source := moves[c.required()]
		setFirst := source != nil && source.sources < c.sources && source.settings.(*Channel).Version == ch.Version &&
			!source.settings.(*Channel).rollsOut(source)
		if ch.RequiredChannel == "" || setFirst || slices.Contains(c.rollbackTargets, ch.Version) {
			continue
		}
		if err := ch.checkServed(ctx, s, c); err != nil {
			return err
		}
	}
	return nil
}

// required returns the key of the channel that a declared channel requires.
func (c *Change) required() address {
	return address{kind: kindChannel, scope: c.scope, name: c.settings.(*Channel).RequiredChannel}.key()
}

// checkServed sets the change's problem if the histories show that neither the channel nor the required one has released
// the version. The cluster decides the other cases when the change is written.
func (ch *Channel) checkServed(ctx context.Context, s *session, c *Change) error {
	for _, name := range []string{c.name, ch.RequiredChannel} {
		history, err := s.Client.ChannelHistory(ctx, c.gallery, c.definition, name)
		if err := ignoreNotFound(err); err != nil {
			return err
		}
		last := slices.IndexFunc(history.Value, func(m v1.ChannelMove) bool {
			action := gallery.ChannelAction(m.Action)
			return m.Version == ch.Version && (action == gallery.ChannelActionSet || action == gallery.ChannelActionRollback)
		})
		if last >= 0 && history.Value[last].Action == string(gallery.ChannelActionSet) ||
			last < 0 && len(history.Value) >= gallery.MaxChannelHistory {
			return nil
		}
	}
	c.problem = refusef(gallery.ErrConflict, "version", "channel %s has not served %s, or has rolled it back; "+
		"release it there first, and apply again", ch.RequiredChannel, ch.Version)
	return nil
}

// warnOfRequirement says what the change of a required channel means.
func (ch *Channel) warnOfRequirement(s *session, c *Change) {
	if ch.RequiredChannel == "" || !c.changes("requiredChannel") {
		return
	}
	if old, _ := c.old.(*Channel); old != nil && old.RequiredChannel != "" {
		c.warnUnprotected("requiredChannel", "the channel will accept versions that %s has not served", old.RequiredChannel)
	}
	if !s.exists(c.required()) {
		c.warnf("it accepts no new version until the channel %s exists", ch.RequiredChannel)
	}
}
