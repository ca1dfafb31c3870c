package service

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/signature"
	"loggia/node/hostview"
)

// Channels lists the channels of a definition by name.
func (s *Galleries) Channels(_ context.Context, ref gallery.ImageRef) (out []v1.Channel, _ error) {
	v := s.o.State.View()
	if v.Image(ref) == nil {
		return nil, notFound("list channels", ref.String())
	}
	for _, c := range v.Channels(ref) {
		out = append(out, describeChannel(v, c))
	}
	return out, nil
}

func (s *Galleries) Channel(_ context.Context, ref resource.ChannelRef) (v1.Channel, error) {
	v := s.o.State.View()
	c, err := found(v.Channel(ref.Image, ref.Name), "get channel", ref.String())
	if err != nil {
		return v1.Channel{}, err
	}
	return describeChannel(v, &c), nil
}

// ChannelHistory lists the recent moves of a channel, newest first. With rollouts, it adds those that were halted or aborted.
func (s *Galleries) ChannelHistory(ctx context.Context, ref resource.ChannelRef, rollouts bool) ([]gallery.ChannelMove, error) {
	v := s.o.State.View()
	c, err := found(v.Channel(ref.Image, ref.Name), "get channel", ref.String())
	return channelHistory(ctx, v, &c, rollouts), err
}

func describeChannel(v *state.View, c *gallery.Channel) v1.Channel {
	g, i, _ := strings.Cut(c.Image.String(), "/")
	out := v1.Channel{
		Gallery:         g,
		Image:           i,
		Name:            string(c.Name),
		Regions:         []v1.ChannelRegion{},
		RequiredKey:     c.RequiredKey,
		RequiredChannel: string(c.RequiredChannel),
		Updated:         c.Updated,
		ETag:            strconv.FormatUint(c.ETag, 10),
	}

	rollout := v.Rollout(c.Image, c.Name)
	out.Rollout = hostview.Active(rollout)
	endedByLastChange := rollout != nil && rollout.ETag == c.ETag
	if endedByLastChange && (rollout.Cause == gallery.RolloutByMove || rollout.Cause == gallery.RolloutByRollback) {
		out.AbortedRollout = rollout.Version.String()
	} else if v.UndoneRollout(c) != nil {
		out.UndoneRollout = rollout.Version.String()
	}

	for _, region := range v.Regions() {
		if v.WitnessRegion(region.Name) {
			continue
		}
		p := v.ChannelPosition(c, region.Name, state.Owner)
		r := v1.ChannelRegion{Name: string(region.Name), Version: versionNumber(p.Current), Previous: versionNumber(p.Previous)}
		if p.Target != p.Current {
			_, targeted := p.Target.Publishing.Target(region.Name)
			r.Pending = versionNumber(p.Target)
			r.NotTargeted = !targeted
		}
		if stack := c.Stack(region.Name); len(stack) > 0 &&
			v.Revocation(gallery.VersionRef{ImageRef: c.Image, Version: stack[0].Version}) != nil {
			r.Revoked = stack[0].Version.String()
		}
		out.Regions = append(out.Regions, r)
	}

	return out
}

func versionNumber(row *gallery.ImageVersion) string {
	if row == nil {
		return ""
	}
	return row.Ref.Version.String()
}

// SharedChannels lists the channels of a shared image. Consumers learn only what each region serves to them.
func (s *Sharing) SharedChannels(ctx context.Context, ref gallery.SharedRef, q resource.SharedQuery) (out []v1.Channel, _ error) {
	v := s.o.State.View()
	image, err := s.sharedImage(ctx, v, ref, q)
	if err != nil {
		return nil, err
	}
	for _, c := range v.Channels(image.Ref) {
		public := v1.Channel{Gallery: ref.Gallery.String(), Image: string(image.Ref.Image), Name: string(c.Name)}
		for _, region := range v.Regions() {
			if row := v.ChannelPosition(c, region.Name, state.Consumer).Current; row != nil {
				public.Regions = append(public.Regions, v1.ChannelRegion{Name: string(region.Name), Version: versionNumber(row)})
			}
		}
		if len(public.Regions) > 0 {
			out = append(out, public)
		}
	}
	return out, nil
}

// SetChannel creates or moves a channel.
func (s *Galleries) SetChannel(ctx context.Context, ref resource.ChannelRef, w resource.Write, r v1.ChannelRequest) (v1.Channel, error) {
	c := &command.ChannelSet{Image: ref.Image, Name: ref.Name, Regions: normalizeRegions(r.Regions), If: precondition(w), Reason: r.Reason}
	if r.Version != "" {
		number, err := gallery.ParseVersion(r.Version)
		if err != nil {
			return v1.Channel{}, err
		}
		c.Version = &number
	}
	if r.RequiredKey != nil {
		c.SetKey, c.Key = true, *r.RequiredKey
		if _, err := signature.ParsePublicKeys([]byte(c.Key)); err != nil && c.Key != "" {
			return v1.Channel{}, &gallery.Error{Kind: gallery.ErrInvalid, Field: "requiredKey", Message: err.Error()}
		}
	}
	if r.RequiredChannel != nil {
		c.SetRequired, c.Required = true, gallery.ChannelName(*r.RequiredChannel)
	}
	err := s.checkConditions(ctx, ref, func(old *gallery.Channel) bool {
		return c.SetKey && c.Key != old.RequiredKey || c.SetRequired && c.Required != old.RequiredChannel
	})
	if err != nil {
		return v1.Channel{}, err
	}
	return s.moveChannel(ctx, ref, w, c)
}

// checkConditions asks for the right to write the definition if a request changes what a channel requires. Otherwise
// whoever moves a channel could remove the conditions that restrict them. changes gets an empty row for a new channel.
func (s *Galleries) checkConditions(ctx context.Context, ref resource.ChannelRef, changes func(old *gallery.Channel) bool) error {
	v := s.o.State.View()
	image := v.Image(ref.Image)
	if image == nil || !changes(cmp.Or(v.Channel(ref.Image, ref.Name), &gallery.Channel{})) {
		return nil
	}
	return s.o.Access.Allowed(ctx, strings.TrimSuffix(versionTypeOf(ref.Image), "/versions")+"/write", image.Scope(), ref.String())
}

// RollbackChannel moves a channel back to the version that it had before.
func (s *Galleries) RollbackChannel(ctx context.Context, ref resource.ChannelRef, w resource.Write,
	r v1.ChannelRollback) (v1.Channel, error) {
	return s.moveChannel(ctx, ref, w, &command.ChannelRollback{
		Image: ref.Image, Name: ref.Name, Regions: normalizeRegions(r.Regions), If: precondition(w), Reason: r.Reason,
	})
}

func (s *Galleries) moveChannel(ctx context.Context, ref resource.ChannelRef, w resource.Write, c command.Command) (v1.Channel, error) {
	if err := c.Check(); err != nil { // keeps oversized input out of the Raft log
		return v1.Channel{}, err
	}
	if _, err := s.submit(ctx, w, c); err != nil {
		return v1.Channel{}, err
	}
	return s.Channel(ctx, ref)
}

func normalizeRegions(names []string) (regions []gallery.RegionName) {
	for _, name := range names {
		regions = append(regions, gallery.NormalizeRegion(name))
	}
	return regions
}

// DeleteChannel deletes a channel. Its versions remain, but retention no longer spares them as its past releases.
func (s *Galleries) DeleteChannel(ctx context.Context, ref resource.ChannelRef, w resource.Write) error {
	image := s.o.State.View().Image(ref.Image)
	sparesReleases := image != nil && image.Retention.KeepsReleased(ref.Name)
	err := s.checkConditions(ctx, ref, func(old *gallery.Channel) bool {
		return old.RequiredKey != "" || old.RequiredChannel != "" || sparesReleases
	})
	if err != nil {
		return err
	}
	_, err = s.submit(ctx, w, &command.ChannelDelete{Image: ref.Image, Name: ref.Name, If: precondition(w)})
	return err
}
