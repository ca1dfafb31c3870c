package service

import (
	"cmp"
	"context"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Groups lists the resource groups of a subscription.
func (s *Resources) Groups(_ context.Context, sub gallery.SubscriptionID) ([]gallery.ResourceGroup, error) {
	return values(s.o.State.View().Groups(sub)), nil
}

// Group returns one resource group.
func (s *Resources) Group(_ context.Context, ref gallery.GroupRef) (gallery.ResourceGroup, error) {
	return found(s.o.State.View().Group(ref), "get resource group", ref.String())
}

// UpdateGroup creates or changes a resource group.
func (s *Resources) UpdateGroup(ctx context.Context, ref gallery.GroupRef, w resource.Write,
	change resource.Change[gallery.ResourceGroup]) (gallery.ResourceGroup, error) {
	return update(ctx, s.core, target[gallery.ResourceGroup]{
		subscription: ref.Subscription,
		name:         ref.String(),
		blank:        gallery.ResourceGroup{Ref: ref},
		load:         func(v *state.View) *gallery.ResourceGroup { return v.Group(ref) },
		meta:         func(g *gallery.ResourceGroup) (uint64, gallery.RegionName) { return g.ETag, g.Location },
		command: func(_ *state.View, g, _ *gallery.ResourceGroup, unchanged command.Precondition) (command.Command, error) {
			err := setLocation(ctx, &g.Location, "")
			return &command.GroupPut{Group: *g, If: unchanged}, err
		},
	}, w, change)
}

// DeleteGroup starts deleting a resource group and everything in it.
func (s *Resources) DeleteGroup(ctx context.Context, ref gallery.GroupRef, w resource.Write) error {
	if err := s.admitGroupPurges(ctx, ref); err != nil {
		return err
	}
	_, err := s.submit(ctx, w, &command.GroupDelete{Ref: ref, If: precondition(w)})
	return err
}

// setLocation normalizes a location. An empty one becomes the fallback, or else the caller's own region.
func setLocation(ctx context.Context, location *gallery.RegionName, fallback gallery.RegionName) (err error) {
	*location, err = gallery.ParseRegionName(string(cmp.Or(*location, fallback, resource.CallerOf(ctx).NameRegion())))
	return err
}
