package service

import (
	"context"
	"path"
	"strconv"
	"strings"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/signature"
)

// DismissLaterChanges gives up the changes that a recovery has lost and that the catalogs of the given stores still
// record. It does not read the stores, so it also works if one of them is unavailable.
func (s *Cluster) DismissLaterChanges(ctx context.Context, in v1.DismissRequest) error {
	if len(in.Stores) == 0 {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "stores", Message: "required; name the ids of the stores"}
	}
	c := &command.EvidenceDismiss{}
	for _, id := range in.Stores {
		if s.o.State.View().Store(gallery.StoreID(id)) == nil {
			return errorf(gallery.ErrNotFound, "no store has the id %.40q", id)
		}
		c.Stores = append(c.Stores, gallery.StoreID(id))
	}
	_, err := s.propose(ctx, c)
	return err
}

// WithdrawVersion soft-deletes a version, whatever its gallery's policy is.
func (s *Galleries) WithdrawVersion(ctx context.Context, in v1.WithdrawVersionRequest) error {
	ref, err := gallery.ParseVersionRef(gallery.SubscriptionID(in.Subscription), in.Name)
	if err != nil {
		return err
	}
	row := s.o.State.View().VersionByNumber(ref)
	if row == nil {
		return notFound("withdraw version", ref.String())
	}
	if err := s.o.Access.Allowed(ctx, versionTypeOf(ref.ImageRef)+"/delete", row.Scope(), ref.String()); err != nil {
		return err
	}
	_, err = s.propose(ctx, &command.VersionWithdraw{Ref: row.Ref, LeaveChannels: in.LeaveChannels})
	return err
}

// RestoreChannel replaces the stacks of a channel.
func (s *Galleries) RestoreChannel(ctx context.Context, in v1.RestoreChannelRequest) error {
	c, err := parseChannelRestore(in)
	if err != nil {
		return err
	}
	image := s.o.State.View().Image(c.Image)
	if image == nil {
		return notFound("restore channel", c.Image.String())
	}
	action := strings.TrimSuffix(versionTypeOf(c.Image), "/versions") + "/channels/write"
	err = s.o.Access.Allowed(ctx, action, gallery.ChannelScope(image.Scope(), c.Name), in.Name)
	if err == nil {
		err = s.checkConditions(ctx, resource.ChannelRef{Image: c.Image, Name: c.Name}, func(old *gallery.Channel) bool {
			return c.Key != "" && c.Key != old.RequiredKey || c.Required != "" && c.Required != old.RequiredChannel
		})
	}
	if err == nil {
		_, err = s.propose(ctx, c)
	}
	return err
}

func parseChannelRestore(in v1.RestoreChannelRequest) (*command.ChannelRestore, error) {
	image, err := gallery.ParseImageRef(gallery.SubscriptionID(in.Subscription), path.Dir(in.Name))
	if err != nil {
		return nil, err
	}
	if len(in.Stacks) == 0 {
		return nil, &gallery.Error{Kind: gallery.ErrInvalid, Field: "stacks", Message: "required; copy them from the later change"}
	}
	c := &command.ChannelRestore{Image: image, Name: gallery.ChannelName(path.Base(in.Name)), Key: in.RequiredKey}
	c.Required = gallery.ChannelName(in.RequiredChannel)
	c.If.Absent = in.ETag == ""
	c.If.ETag, err = strconv.ParseUint(in.ETag, 10, 64)
	if err != nil && !c.If.Absent {
		return nil, errorf(gallery.ErrInvalid, "the etag %.40q is not a number; copy it from the later change", in.ETag)
	}
	if _, err := signature.ParsePublicKeys([]byte(c.Key)); err != nil && c.Key != "" {
		return nil, &gallery.Error{Kind: gallery.ErrInvalid, Field: "requiredKey", Message: err.Error()}
	}

	for _, stack := range in.Stacks {
		restored := command.RestoredStack{Region: gallery.NormalizeRegion(stack.Region)}
		for _, text := range stack.Versions {
			number, err := gallery.ParseVersion(text)
			if err != nil {
				return nil, err
			}
			restored.Versions = append(restored.Versions, number)
		}
		c.Stacks = append(c.Stacks, restored)
	}
	return c, c.Check()
}
