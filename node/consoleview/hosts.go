package consoleview

import (
	"context"
	"slices"
	"strings"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/node/hostview"
)

// rollouts returns the rollouts in a subscription that the caller may see, optionally only those of GALLERY/IMAGE.
func (s Views) rollouts(ctx context.Context, r *reader, sub gallery.SubscriptionID, image string) ([]v1.Rollout, error) {
	if r.view.HostCount(sub) == 0 {
		return nil, nil
	}
	all, err := s.Hosts.Rollouts(resource.WithScope(ctx, resource.Scope{Subscription: sub}), v1.HostQuery{Image: image})
	for i := range all {
		all[i].Versions = nil // the console does not show them, and hosts can report any number of them
	}
	return all, err
}

// addRollouts completes a page of releases. A shared image gets the hosts of the selected subscription.
func (s Views) addRollouts(ctx context.Context, r *reader, selected gallery.SubscriptionID, images []console.ReleasedImage) (err error) {
	bySubscription := map[gallery.SubscriptionID][]v1.Rollout{}
	for _, image := range images {
		sub := gallery.SubscriptionID(image.Subscription)
		if sub == "" {
			sub = selected
		}
		rollouts, known := bySubscription[sub]
		if !known && r.seesRollouts(sub) {
			if rollouts, err = s.rollouts(ctx, r, sub, ""); err != nil {
				return err
			}
			bySubscription[sub] = rollouts
		}
		for i, release := range image.Releases {
			follow := strings.Join(image.Names, "/") + "/" + release.Name
			if at := slices.IndexFunc(rollouts, func(r v1.Rollout) bool { return r.Follow == follow }); at >= 0 {
				image.Releases[i].Rollout = &rollouts[at]
			}
		}
	}
	return nil
}

// hostProblems has an entry for each subscription whose hosts need attention. A caller who may not read its hosts gets
// one for each such rollout instead.
func (s Views) hostProblems(ctx context.Context, r *reader) (out []console.HostProblems, _ error) {
	add := func(sub gallery.SubscriptionID, follow string, c v1.HostCounts) {
		if c.Failed+c.Revoked+c.Duplicate > 0 {
			out = append(out, console.HostProblems{Subscription: string(sub), Image: follow, Counts: c})
		}
	}
	for _, row := range r.view.Subscriptions("") {
		switch sub := row.ID; {
		case r.view.HostCount(sub) == 0:
		case r.readsHosts(sub):
			add(sub, "", hostview.Count(r.view, sub))
		case r.seesRollouts(sub):
			rollouts, err := s.rollouts(ctx, r, sub, "")
			if err != nil {
				return nil, err
			}
			for _, rollout := range rollouts {
				add(sub, rollout.Follow, rollout.Counts)
			}
		}
	}
	return out[:min(len(out), console.PageSize)], nil
}

func (r *reader) readsHosts(sub gallery.SubscriptionID) bool {
	return r.allowed(sub, gallery.HostType+"/read", sub.Scope())
}

// seesRollouts spares the evaluation of hosts for a caller who would see none of the result.
func (r *reader) seesRollouts(sub gallery.SubscriptionID) bool {
	return sub != "" && (r.readsHosts(sub) || slices.ContainsFunc(r.view.Galleries(sub), func(g *gallery.Gallery) bool {
		return slices.ContainsFunc(r.view.Artifacts(g.Ref), r.readsChannels)
	}))
}
