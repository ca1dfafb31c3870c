package consoleview

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"loggia/api/authn"
	"loggia/api/console"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/node/status"
)

// reader filters one view of the state by the caller's rights.
type reader struct {
	view    *state.View
	caller  authn.Principal
	allowed func(sub gallery.SubscriptionID, action, scope string) bool
}

func (s Views) reader(ctx context.Context) *reader {
	type key struct {
		sub    gallery.SubscriptionID
		action string
	}
	view := s.State.View()
	reaches := map[key]rbac.Reach{}
	caller, _ := authn.From(ctx)
	return &reader{
		view:   view,
		caller: caller,
		allowed: func(sub gallery.SubscriptionID, action, scope string) bool {
			reach, cached := reaches[key{sub, action}]
			if !cached {
				if row := view.Subscription(sub); row != nil {
					reach = s.Access.Reach(ctx, row.Tenant, action)
				}
				reaches[key{sub, action}] = reach
			}
			return reach.Covers(scope)
		},
	}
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

// readsChannels needs the right to read all versions of the image, as /v1 does.
func (r *reader) readsChannels(i *gallery.Image) bool {
	return r.allowed(i.Ref.Subscription, definitionType(i.Ref)+"/versions/read", i.Scope())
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

// summary describes the readable versions of an image.
func (r *reader) summary(i *gallery.Image, versions []*gallery.ImageVersion) console.Summary {
	out := console.Summary{Versions: len(versions)}
	if len(versions) == 0 {
		return out
	}
	out.Aliases, out.WithoutLatest = r.aliases(i, versions), status.RegionsWithoutLatest(r.view, i.Ref)
	for _, v := range versions {
		use := r.view.Downloads(v.Ref)
		out.Downloads += use.Count
		if use.Last.After(out.LastDownloaded) {
			out.LastDownloaded = use.Last
		}
	}
	return out
}

// aliases lists what "latest" and then each channel resolve to, in the order of versions.
func (r *reader) aliases(i *gallery.Image, versions []*gallery.ImageVersion) (out []console.Alias) {
	of := r.view.Aliases(i.Ref, state.Owner)
	for _, v := range versions {
		for _, alias := range of(v) {
			out = append(out, console.Alias{
				Name:          alias.Selector.String(),
				Version:       v.Ref.Version.String(),
				Regions:       len(alias.Regions),
				FailedRollout: string(r.view.RolloutOutcome(v.Ref).FailedOn),
			})
		}
	}
	sortKey := func(a console.Alias) string {
		if a.Name == (gallery.Selector{}).String() {
			return ""
		}
		return a.Name
	}
	slices.SortStableFunc(out, func(a, b console.Alias) int { return cmp.Compare(sortKey(a), sortKey(b)) })
	return out
}

// locks summarizes the locks of an image and its versions. It returns nil if the caller may not read them.
func (r *reader) locks(i *gallery.Image, versions []*gallery.ImageVersion) *console.ImageLocks {
	if !r.allowed(i.Ref.Subscription, "Microsoft.Authorization/locks/read", i.Scope()) {
		return nil
	}
	var out console.ImageLocks
	for _, lock := range r.view.Locks(i.Scope(), false) {
		if !slices.Contains(out.Levels, lock.Level) {
			out.Levels = append(out.Levels, lock.Level)
		}
	}
	for _, v := range versions {
		if len(r.view.LocksAt(v.Scope())) > 0 {
			out.Versions++
		}
	}
	return &out
}

// groupsForGallery lists the resource groups in which the caller may create a gallery. The default group need not exist.
func (r *reader) groupsForGallery(sub gallery.SubscriptionID) (names []string) {
	groups := []gallery.GroupRef{{Subscription: sub, Group: gallery.DefaultGroup}}
	for _, g := range r.view.Groups(sub) {
		if !strings.EqualFold(string(g.Ref.Group), string(gallery.DefaultGroup)) {
			groups = append(groups, g.Ref)
		}
	}
	for _, g := range groups {
		if r.allowed(sub, "Microsoft.Compute/galleries/write", g.Scope()) {
			names = append(names, string(g.Group))
		}
	}
	return names
}
