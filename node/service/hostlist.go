package service

import (
	"cmp"
	"context"
	"slices"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/hostview"
)

const (
	readHostsAction    = gallery.HostType + "/read"
	writeChannelAction = "Microsoft.Compute/galleries/images/channels/write"
)

// Host returns one host.
func (s *Hosts) Host(ctx context.Context, name string) (v1.Host, error) {
	v := s.o.State.View()
	ref, err := s.ref(ctx, v, name)
	if err != nil {
		return v1.Host{}, err
	}
	row := v.Host(ref)
	if row == nil {
		return v1.Host{}, errorf(gallery.ErrNotFound, "host %q does not exist; see loggia host list", name)
	}
	return s.describe(ctx, row), nil
}

// Hosts returns a page of hosts. A caller who may not read hosts, but may move the channels that the query is
// about, sees the part of each host that concerns it.
func (s *Hosts) Hosts(ctx context.Context, in v1.HostQuery) (v1.HostList, error) {
	v := s.o.State.View()
	sub, q, err := s.query(ctx, v, in)
	if err != nil {
		return v1.HostList{}, err
	}
	restricted := q.Image != "" && !s.readsHosts(ctx, v, sub) && s.mayAt(ctx, v, sub, writeChannelAction)(q.About, q.Channel())
	if !restricted {
		if err := s.o.Access.Allowed(ctx, readHostsAction, sub.Scope(), "hosts"); err != nil {
			return v1.HostList{}, err
		}
	}
	out := hostview.New(v).List(sub, q, restricted)
	s.addContacts(ctx, sub, out.Value)
	return out, nil
}

// Rollouts returns the progress of the names that hosts follow. It has no names of hosts, so a caller who may not read
// hosts gets those of the images that it may read or release.
func (s *Hosts) Rollouts(ctx context.Context, in v1.HostQuery) ([]v1.Rollout, error) {
	v := s.o.State.View()
	sub, q, err := s.query(ctx, v, v1.HostQuery{Image: in.Image, Labels: in.Labels})
	if err != nil {
		return nil, err
	}
	visible, err := s.visibleImages(ctx, v, sub, q)
	if err != nil {
		return nil, err
	}
	rollouts, err := hostview.New(v).Rollouts(sub, q)
	return slices.DeleteFunc(rollouts, func(r v1.Rollout) bool { return !visible(r.Follow) }), err
}

// visibleImages returns whether the caller may count the hosts that follow a name. It refuses a caller who may count none
// of those in the query.
func (s *Hosts) visibleImages(ctx context.Context, v *state.View, sub gallery.SubscriptionID,
	q hostview.Query) (func(follow string) bool, error) {
	if s.readsHosts(ctx, v, sub) {
		return func(string) bool { return true }, nil
	}
	reads := s.mayAt(ctx, v, sub, readFeedAction)
	releases := s.mayAt(ctx, v, sub, writeChannelAction)
	row := v.Subscription(sub)
	hasNoRole := row == nil ||
		len(s.o.Access.Reach(ctx, row.Tenant, readFeedAction))+len(s.o.Access.Reach(ctx, row.Tenant, writeChannelAction)) == 0
	if hasNoRole || q.About.Image != "" && !reads(q.About, q.Channel()) && !releases(q.About, q.Channel()) {
		if err := s.o.Access.Allowed(ctx, readHostsAction, sub.Scope(), cmp.Or(q.Image, "rollouts")); err != nil {
			return nil, err
		}
	}
	return func(follow string) bool {
		galleryName, imageName, selector := gallery.SplitFollow(follow)
		image := gallery.HostScope{Gallery: galleryName, Image: imageName}
		followed, _ := gallery.ParseSelector(selector) // an invalid one names no channel
		return reads(image, followed.Channel) || releases(image, followed.Channel)
	}, nil
}

func (s *Hosts) query(ctx context.Context, v *state.View, in v1.HostQuery) (gallery.SubscriptionID, hostview.Query, error) {
	q, err := hostview.ParseQuery(in)
	if err != nil {
		return "", q, err
	}
	sub, err := s.currentSubscription(ctx, v)
	return sub, q, err
}

// readsHosts checks the right without logging a denial.
func (s *Hosts) readsHosts(ctx context.Context, v *state.View, sub gallery.SubscriptionID) bool {
	row := v.Subscription(sub)
	return row != nil && s.o.Access.Reach(ctx, row.Tenant, readHostsAction).Covers(sub.Scope())
}

// mayAt returns whether the caller has an action on a gallery or image of the subscription, or on a channel of the
// image, if one is given. It logs no denial.
func (s *Hosts) mayAt(ctx context.Context, v *state.View, sub gallery.SubscriptionID,
	action string) func(gallery.HostScope, gallery.ChannelName) bool {
	row := v.Subscription(sub)
	if row == nil {
		return func(gallery.HostScope, gallery.ChannelName) bool { return false }
	}
	reach := s.o.Access.Reach(ctx, row.Tenant, action)
	return func(entry gallery.HostScope, channel gallery.ChannelName) bool {
		_, shared := gallery.ParseSharedName(entry.Gallery)
		scope := scopeOfEntry(v, sub, entry)
		if channel != "" {
			scope = gallery.ChannelScope(scope, channel)
		}
		return !shared && reach.Covers(scope)
	}
}

// addContacts brings the last contacts up to date, since the state has only those of the last changes.
// A new leader does not know the contacts that were lost with the old one.
func (s *Hosts) addContacts(ctx context.Context, sub gallery.SubscriptionID, hosts []v1.Host) {
	if !slices.ContainsFunc(hosts, func(h v1.Host) bool { return h.State != v1.HostNew }) {
		return
	}
	refs := make([]gallery.HostRef, len(hosts))
	for i, host := range hosts {
		refs[i] = gallery.HostRef{Subscription: sub, Name: host.Name}
	}
	for i, contact := range s.o.Fleet.LastContacts(ctx, refs) {
		switch host := &hosts[i]; {
		case host.State == v1.HostNew:
		case contact.IsZero():
			host.LastContactUncertain = host.State != v1.HostOffline
		case contact.After(host.LastContact):
			host.LastContact = contact.UTC()
		}
	}
}

// ImageHolders counts the hosts of all subscriptions that hold any version of an image.
func (s *Hosts) ImageHolders(_ context.Context, ref gallery.ImageRef) (v1.Holders, error) {
	v := s.o.State.View()
	_, err := found(v.Image(ref), "count hosts", ref.String())
	return hostview.New(v).Holders(ref, nil), err
}

// VersionHolders counts the hosts of all subscriptions that hold a version.
func (s *Hosts) VersionHolders(_ context.Context, ref gallery.VersionRef) (v1.Holders, error) {
	v := s.o.State.View()
	_, err := found(v.Version(ref), "count hosts", ref.String())
	return hostview.New(v).Holders(ref.ImageRef, &ref.Version), err
}
