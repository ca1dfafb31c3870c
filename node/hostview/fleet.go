// Package hostview compares what hosts have reported with what they should have. It reads only the cluster state, so
// every node gives the same result.
package hostview

import (
	"slices"
	"strconv"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Fleet evaluates hosts in one state. It caches its lookups, and is not safe for concurrent use.
type Fleet struct {
	view    *state.View
	names   map[nameKey]*name
	grants  map[grantKey]bool
	revoked map[heldKey]bool
}

// New returns a Fleet.
func New(v *state.View) *Fleet {
	return &Fleet{view: v, names: map[nameKey]*name{}, grants: map[grantKey]bool{}, revoked: map[heldKey]bool{}}
}

type (
	grantKey struct {
		subscription gallery.SubscriptionID
		scope        gallery.HostScope
	}
	heldKey struct {
		name *name
		held gallery.HeldVersion
	}
)

// granted reports whether an entry of a host's scope still gives access.
func (f *Fleet) granted(host *gallery.Host, s gallery.HostScope) bool {
	key := grantKey{host.Ref.Subscription, s}
	live, known := f.grants[key]
	if !known {
		live = f.view.HostGrant(key.subscription, s) != ""
		f.grants[key] = live
	}
	return live
}

// reads is View.HostReads with a cache.
func (f *Fleet) reads(host *gallery.Host, n *name) bool {
	return slices.ContainsFunc(host.Scope, func(s gallery.HostScope) bool {
		return s.Includes(n.gallery, n.image) && f.granted(host, s)
	})
}

// follows reports whether a host counts for a name. Its scope must name the image, even if that entry has lapsed, or have
// covered it once: only then does a stored report have versions.
func follows(host *gallery.Host, n *name, r *gallery.HostImage) bool {
	return len(r.Versions) > 0 || slices.ContainsFunc(host.Scope, func(s gallery.HostScope) bool { return s.Includes(n.gallery, n.image) })
}

// isRevoked is View.HostHoldsRevoked. Its result is the same for all hosts that can read the image, and is cached for those.
func (f *Fleet) isRevoked(host *gallery.Host, n *name, follow string, held gallery.HeldVersion) bool {
	if !f.reads(host, n) {
		return f.view.HostHoldsRevoked(host, follow, held)
	}
	key := heldKey{n, held}
	revoked, known := f.revoked[key]
	if !known {
		revoked = f.view.HostHoldsRevoked(host, follow, held)
		f.revoked[key] = revoked
	}
	return revoked
}

// summary is a host with some of its reports.
type summary struct {
	host   *gallery.Host
	status *gallery.HostStatus // nil for a new host
	images []evaluation
}

// summarize evaluates a host, and keeps the reports that include accepts, or all if it is nil.
func (f *Fleet) summarize(host *gallery.Host, include func(*gallery.Host, *gallery.HostImage) bool) summary {
	s := summary{host: host, status: f.view.HostStatus(host.Ref)}
	if s.status != nil {
		excluded := func(e evaluation) bool { return include != nil && !include(host, e.report) }
		s.images = slices.DeleteFunc(f.evaluate(host, s.status), excluded)
		// Without a filter, the entry of a failed pattern already represents the names that it matches.
		if include != nil {
			s.images = append(s.images, f.refusedMatches(s, include)...)
		}
	}
	return s
}

// progress returns the worst state of the images. A host without any is not ready.
func (s summary) progress() string {
	for _, worst := range []string{v1.HostFailed, v1.HostUpdating, v1.HostReady} {
		if slices.ContainsFunc(s.images, func(e evaluation) bool { return e.state == worst }) {
			return worst
		}
	}
	return v1.HostUpdating
}

func (s summary) state() string {
	switch {
	case s.status == nil:
		return v1.HostNew
	case !s.status.Online:
		return v1.HostOffline
	}
	return s.progress()
}

func (s summary) holdsRevoked() bool {
	return slices.ContainsFunc(s.images, func(e evaluation) bool { return len(e.revoked) > 0 })
}

// pinned reports whether a pin is in effect for one of the images, or awaits the host's first report.
func (s summary) pinned() bool {
	return len(s.images) == 0 && len(s.host.Pins) > 0 || slices.ContainsFunc(s.images, func(e evaluation) bool { return e.pinned })
}

func (s summary) duplicate() bool { return s.status != nil && s.status.Agent.Duplicate }

func (s summary) away() bool {
	return s.status != nil && s.status.Online && s.status.Agent.ServedFrom != ""
}

func (s summary) addTo(c *v1.HostCounts) {
	c.Total++
	switch s.state() {
	case v1.HostNew:
		c.New++
	case v1.HostOffline:
		c.Offline++
		if s.progress() == v1.HostReady {
			c.OfflineReady++
		}
	case v1.HostFailed:
		c.Failed++
	case v1.HostUpdating:
		c.Updating++
	default:
		c.Ready++
		if slices.ContainsFunc(s.images, func(e evaluation) bool { return e.awaitedRollout() != "" }) {
			c.AwaitingRollout++
		}
	}
	s.addMarksTo(c)
}

// addMarksTo adds to the counts that are not part of the total.
func (s summary) addMarksTo(c *v1.HostCounts) {
	if s.pinned() {
		c.Pinned++
	}
	if s.holdsRevoked() {
		c.Revoked++
	}
	if s.away() {
		c.Away++
	}
	if s.duplicate() {
		c.Duplicate++
	}
}

// Count counts the hosts of a subscription, or of all subscriptions if sub is empty.
func Count(v *state.View, sub gallery.SubscriptionID) v1.HostCounts {
	type key gallery.SubscriptionID
	return state.Derive(v, key(sub), func(v *state.View) (counts v1.HostCounts) {
		f := New(v)
		for host := range v.Hosts(sub) {
			f.summarize(host, nil).addTo(&counts)
		}
		return counts
	})
}

// Describe returns a host with all its reports and events. Its last contact is the stored one.
func (f *Fleet) Describe(host *gallery.Host) v1.Host {
	s := f.summarize(host, nil)
	out := f.describe(s)
	if s.status != nil {
		for _, event := range s.status.Events {
			out.Events = append(out.Events, v1.HostEvent(event))
		}
	}
	return out
}

func (f *Fleet) describe(s summary) v1.Host {
	out := v1.Host{
		Name:    s.host.Ref.Name,
		Labels:  s.host.Labels,
		Created: s.host.Created,
		ETag:    strconv.FormatUint(s.host.ETag, 10),
		State:   s.state(),
	}

	for _, entry := range s.host.Scope {
		out.Scope = append(out.Scope, entry.String())
		if !f.granted(s.host, entry) {
			out.Lapsed = append(out.Lapsed, entry.String())
		}
	}
	for _, pin := range s.host.Pins {
		if out.Pins == nil {
			out.Pins = map[string]string{}
		}
		out.Pins[pin.Version.ImageRef.String()] = pin.Version.Version.String()
	}

	if s.status == nil {
		if f.view.Region(s.host.Region) != nil {
			out.Region = string(s.host.Region)
		}
		return out
	}

	if s.away() {
		out.ServedFrom = string(s.status.Agent.ServedFrom)
	}
	agent := s.status.Agent
	out.LastContact = s.status.Contact
	out.Region = string(agent.Region)
	out.Duplicate = agent.Duplicate
	out.Hostname = agent.Hostname
	out.Agent = agent.Version
	out.OldAgent = isOldAgent(agent.Version)
	out.Platform = agent.Platform

	for _, e := range s.images {
		r := e.report
		image := v1.HostImage{
			State:    e.state,
			Wanted:   e.version,
			Obstacle: e.obstacle,
			Revoked:  e.revoked,
			ImageReport: v1.ImageReport{
				Follow:         r.Follow,
				Driver:         r.Driver,
				Current:        r.Current,
				Target:         r.Target,
				Error:          r.Error,
				LastError:      r.LastError,
				ErrorTime:      r.ErrorTime,
				Retired:        r.Retired,
				Window:         r.Window,
				ErrorCode:      r.ErrorCode,
				Check:          r.Check,
				CurrentContent: r.CurrentContent,
				TargetContent:  r.TargetContent,
			},
		}

		image.Pinned = e.pinned
		image.Unreleased = e.state == v1.HostUpdating && e.version == "" && !r.Retired
		if e.name.rollout != nil && !e.pinned && !r.Retired {
			image.AwaitsRollout = e.awaitedRollout()
			image.Halted = e.name.rollout.State == gallery.RolloutHalted && r.Current == e.name.rollout.Version.String()
			if member := f.view.RolloutMember(e.name.rollout, s.host.ID); member != nil {
				image.Wave = member.Wave + 1
			}
		}
		for _, held := range r.Versions {
			image.Versions = append(image.Versions, v1.HeldVersion(held))
		}
		out.Images = append(out.Images, image)
	}
	return out
}
