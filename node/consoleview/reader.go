package consoleview

import (
	"context"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/gallery/rbac"
)

// reader filters one view of the state by the caller's rights.
type reader struct {
	view    *state.View
	allowed func(sub gallery.SubscriptionID, action, scope string) bool
}

func (s Views) reader(ctx context.Context) *reader {
	type key struct {
		sub    gallery.SubscriptionID
		action string
	}
	view, reaches := s.State(), map[key]rbac.Reach{}
	return &reader{view: view, allowed: func(sub gallery.SubscriptionID, action, scope string) bool {
		reach, cached := reaches[key{sub, action}]
		if !cached {
			if row := view.Subscription(sub); row != nil {
				reach = s.Access.Reach(ctx, row.Tenant, action)
			}
			reaches[key{sub, action}] = reach
		}
		return reach.Covers(scope)
	}}
}

func definitionType(ref gallery.ImageRef) string {
	if ref.Kind == gallery.ArtifactApplication {
		return "Microsoft.Compute/galleries/applications"
	}
	return "Microsoft.Compute/galleries/images"
}

func (r *reader) readsGallery(g *gallery.Gallery) bool {
	return r.allowed(g.Ref.Subscription, "Microsoft.Compute/galleries/read", g.Scope())
}

func (r *reader) readsImage(i *gallery.Image) bool {
	return r.allowed(i.Ref.Subscription, definitionType(i.Ref)+"/read", i.Scope())
}

func (r *reader) readsVersion(v *gallery.ImageVersion) bool {
	return r.allowed(v.Ref.Subscription, definitionType(v.Ref.ImageRef)+"/versions/read", v.Scope())
}

func (r *reader) images(g *gallery.Gallery) []*gallery.Image {
	return slices.DeleteFunc(r.view.Artifacts(g.Ref), func(i *gallery.Image) bool { return !r.readsImage(i) })
}

// versions returns the highest first.
func (r *reader) versions(i *gallery.Image) []*gallery.ImageVersion {
	rows := slices.DeleteFunc(r.view.Versions(i.Ref), func(v *gallery.ImageVersion) bool { return !r.readsVersion(v) })
	slices.Reverse(rows)
	return rows
}

// latest resolves "latest" in each region.
func (r *reader) latest(i *gallery.Image) map[string]string {
	out := map[string]string{}
	for _, region := range r.view.Regions() {
		if v := r.view.Latest(region.Name, i.Ref); v != nil && r.readsVersion(v) {
			out[string(region.Name)] = v.Ref.Version.String()
		}
	}
	return out
}
