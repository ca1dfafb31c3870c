package service

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Galleries lists the galleries of a subscription, ordered by name.
func (s *Galleries) Galleries(_ context.Context, sub gallery.SubscriptionID) ([]gallery.Gallery, error) {
	return values(s.o.State.View().Galleries(sub)), nil
}

func (s *Galleries) Gallery(_ context.Context, ref gallery.GalleryRef) (gallery.Gallery, error) {
	return found(s.o.State.View().Gallery(ref), "get gallery", ref.String())
}

// UpdateGallery creates or changes a gallery.
func (s *Galleries) UpdateGallery(ctx context.Context, ref gallery.GalleryRef, w resource.Write,
	change resource.Change[gallery.Gallery]) (gallery.Gallery, error) {
	sub, err := s.directory.Subscription(ctx, ref.Subscription)
	if err != nil {
		return gallery.Gallery{}, err
	}
	return update(ctx, s.core, target[gallery.Gallery]{
		subscription: ref.Subscription,
		name:         ref.String(),
		blank:        gallery.Gallery{Ref: ref, Tenant: sub.Tenant, ResourceGroup: groupOf(w)},
		load:         func(v *state.View) *gallery.Gallery { return inGroup(v, ref, w, v.Gallery(ref)) },
		meta:         func(g *gallery.Gallery) (uint64, gallery.RegionName) { return g.ETag, g.Location },
		command: func(v *state.View, g, old *gallery.Gallery, unchanged command.Precondition) (command.Command, error) {
			if err := s.sharing.admitSharing(ctx, g, old); err != nil {
				return nil, err
			}
			if err := checkGroup(v, ref, w); err != nil {
				return nil, err
			}
			if err := s.admitSoftDeletePolicy(ctx, v, g, old); err != nil {
				return nil, err
			}
			err := setLocation(ctx, &g.Location, "")
			return &command.GalleryPut{Gallery: *g, If: unchanged}, err
		},
	}, w, change)
}

// DeleteGallery deletes an empty gallery.
func (s *Galleries) DeleteGallery(ctx context.Context, ref gallery.GalleryRef, w resource.Write) error {
	return s.deleteIn(ctx, ref, w, &command.GalleryDelete{Ref: ref, If: precondition(w)})
}

// deleteIn submits the deletion of a gallery or of something in it.
func (s *Galleries) deleteIn(ctx context.Context, ref gallery.GalleryRef, w resource.Write, c command.Command) error {
	if err := checkGroup(s.o.State.View(), ref, w); err != nil {
		return err
	}
	_, err := s.submit(ctx, w, c)
	return err
}

func groupOf(w resource.Write) string { return cmp.Or(string(w.Group), gallery.DefaultGroup) }

// checkGroup fails if the gallery exists in another resource group than the write names.
func checkGroup(v *state.View, ref gallery.GalleryRef, w resource.Write) error {
	g := v.Gallery(ref)
	if g == nil || w.Group == "" || strings.EqualFold(g.ResourceGroup, string(w.Group)) {
		return nil
	}
	return &gallery.Error{
		Kind: gallery.ErrConflict,
		Message: fmt.Sprintf(
			"The gallery name '%s' must be unique in the subscription and is already used in resource group '%s'.",
			g.Ref.Gallery, g.ResourceGroup),
	}
}

// inGroup hides a row from a write that names another resource group than its gallery's.
func inGroup[T any](v *state.View, ref gallery.GalleryRef, w resource.Write, row *T) *T {
	if checkGroup(v, ref, w) != nil {
		return nil
	}
	return row
}
