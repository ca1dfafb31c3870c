package consoleview

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/node/hostview"
	"loggia/node/reach"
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

// addRollouts adds their hosts to images. A shared image gets those of the selected subscription.
func (s Views) addRollouts(ctx context.Context, r *reader, selected gallery.SubscriptionID, images []released) (err error) {
	bySubscription := map[gallery.SubscriptionID][]v1.Rollout{}
	for i := range images {
		image := &images[i]
		sub := cmp.Or(gallery.SubscriptionID(image.Subscription), selected)
		rollouts, known := bySubscription[sub]
		if !known && r.seesRollouts(sub) {
			if rollouts, err = s.rollouts(ctx, r, sub, ""); err != nil {
				return err
			}
		}
		bySubscription[sub], image.rollouts = rollouts, map[string]*v1.Rollout{}
		prefix := strings.Join(image.Names, "/") + "/"
		for j := range rollouts {
			rollout := &rollouts[j]
			if name, ok := strings.CutPrefix(rollout.Follow, prefix); ok {
				image.rollouts[name] = rollout
				if rollout.Counts.Failed+rollout.Counts.Revoked > 0 || rollout.Waves != nil && rollout.Waves.State == v1.RolloutHalted {
					image.failing++
				}
			}
		}
	}
	return nil
}

func (r *reader) lastRollouts(image gallery.ImageRef) map[gallery.ChannelName]v1.ActiveRollout {
	out := map[gallery.ChannelName]v1.ActiveRollout{}
	for _, row := range r.view.RolloutsOfImage(image) {
		out[row.Channel] = v1.ActiveRollout{ID: strconv.FormatUint(row.ID, 10), Version: row.Version.String(), State: string(row.State)}
	}
	return out
}

func (r *reader) stoppedRollouts(now time.Time) (out []console.StoppedRollout) {
	for _, row := range r.view.Rollouts() {
		if !r.readsChannels(r.view.Image(row.Image)) {
			continue
		}
		stopped := console.StoppedRollout{
			Subscription: string(row.Image.Subscription),
			Channel:      row.String(),
			Version:      row.Version.String(),
			State:        string(row.State),
			Reason:       hostview.StopReason(row),
		}
		if why := hostview.Stuck(r.view, row, now); why != "" {
			stopped.State = "stuck"
			stopped.Reason = why
		} else if !hostview.NeedsAttention(r.view, row) {
			continue
		}
		out = append(out, stopped)
	}
	return out
}

// CAs implements console.Views. The certificates are public.
func (s Views) CAs(context.Context, console.Query) ([]string, error) {
	return reach.CAs(s.State.View()), nil
}

// hostProblems has an entry for each subscription whose hosts need attention. A caller who may not read its hosts gets
// one for each such rollout instead.
func (s Views) hostProblems(ctx context.Context, r *reader) (out []console.HostProblems, all v1.HostCounts, _ error) {
	add := func(sub gallery.SubscriptionID, follow string, c v1.HostCounts) {
		if c.Failed+c.Revoked+c.Duplicate > 0 {
			out = append(out, console.HostProblems{Subscription: string(sub), Image: follow, Counts: c})
		}
	}

	for _, row := range r.view.Subscriptions("") {
		switch sub := row.ID; {
		case r.view.HostCount(sub) == 0:
		case r.readsHosts(sub):
			c := hostview.Count(r.view, sub)
			all.Total = all.Total + c.Total
			all.Failed = all.Failed + c.Failed
			all.Revoked = all.Revoked + c.Revoked
			if c.Failed > 0 && c.Failed == len(r.failedInHalts(sub, "")) {
				c.Failed = 0
			}
			add(sub, "", c)
		case r.seesRollouts(sub):
			rollouts, err := s.rollouts(ctx, r, sub, "")
			if err != nil {
				return nil, all, err
			}
			for _, rollout := range rollouts {
				if c := &rollout.Counts; c.Failed > 0 && c.Failed == len(r.failedInHalts(sub, rollout.Follow)) {
					c.Failed = 0
				}
				add(sub, rollout.Follow, rollout.Counts)
			}
		}
	}
	return out[:min(len(out), console.PageSize)], all, nil
}

// failedInHalts returns the failed hosts that the overview already accounts for with a halted rollout, optionally of one channel.
func (r *reader) failedInHalts(sub gallery.SubscriptionID, channel string) map[string]bool {
	names := map[string]bool{}
	for _, row := range r.view.Rollouts() {
		if row.Image.Subscription != sub || !row.Active() || row.Cause != gallery.RolloutByFailures ||
			channel != "" && channel != row.String() || !r.readsChannels(r.view.Image(row.Image)) {
			continue
		}
		for _, failure := range hostview.New(r.view).Progress(row).Failures {
			if r.view.HostStatus(gallery.HostRef{Subscription: sub, Name: failure.Host}).Online {
				names[failure.Host] = true
			}
		}
	}
	return names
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
