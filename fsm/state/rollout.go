package state

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"strings"

	"loggia/gallery"
)

var (
	rollouts = &table[gallery.Rollout]{name: "rollout",
		key: func(r *gallery.Rollout) []byte { return text(imageKey(r.Image), r.Channel) }}
	rolloutMembers = &table[gallery.RolloutMember]{name: "rolloutMember",
		key: func(m *gallery.RolloutMember) []byte { return text(number(nil, m.Rollout), m.Host) }}
)

// RolloutQueries reads rollouts and their hosts.
type RolloutQueries struct{ view *View }

// Rollouts returns the queries for a view.
func Rollouts(v *View) RolloutQueries { return RolloutQueries{v} }

// Of returns a channel's last rollout, or nil.
func (q RolloutQueries) Of(image gallery.ImageRef, channel gallery.ChannelName) *gallery.Rollout {
	return find(q.view, rollouts, text(imageKey(image), channel))
}

// OfImage returns the last rollout of each of an image's channels.
func (q RolloutQueries) OfImage(image gallery.ImageRef) []*gallery.Rollout {
	return list(q.view, rollouts, "id", imageKey(image))
}

// All returns the last rollout of every channel.
func (q RolloutQueries) All() []*gallery.Rollout { return list(q.view, rollouts, "id", nil) }

// Member returns nil unless a host is in a started wave.
func (q RolloutQueries) Member(r *gallery.Rollout, host gallery.HostID) *gallery.RolloutMember {
	return find(q.view, rolloutMembers, text(number(nil, r.ID), host))
}

// Members also returns those whose hosts are pinned or no longer follow the channel.
func (q RolloutQueries) Members(r *gallery.Rollout) []*gallery.RolloutMember {
	return list(q.view, rolloutMembers, "id", number(nil, r.ID))
}

// RolloutHost is a host that a rollout concerns.
type RolloutHost struct {
	*gallery.Host
	Status *gallery.HostStatus
	Member *gallery.RolloutMember // nil until its wave starts
}

// Hosts returns the hosts that follow a rollout's channel under the gallery's own name, ordered by name. It only counts the
// pinned ones. A member stays if its scope lapses, so that it is seen to fail.
func (q RolloutQueries) Hosts(r *gallery.Rollout) (hosts []RolloutHost, pinned int) {
	name, followed := r.String(), Followed{Image: r.Image, Selector: gallery.Selector{Channel: r.Channel}}
	var previous *gallery.HostStatus // a host may install one name with several drivers
	for f := range Followers(q.view, r.Image) {
		if f.Status == previous || f.Report.Retired || !strings.EqualFold(f.Report.Follow, name) {
			continue
		}
		previous = f.Status
		host := q.view.Host(f.Status.Host)
		switch member := q.Member(r, host.ID); {
		case member == nil && !HostReads(q.view, host, string(r.Image.Gallery), r.Image.Image):
		case pinOf(host, followed).PinnedTo(q.view) != nil:
			pinned++
		default:
			hosts = append(hosts, RolloutHost{host, f.Status, member})
		}
	}
	return hosts, pinned
}

// FillWave sets Member for the hosts that a wave would add now, and returns them. A percentage takes hosts in the order of
// their names' hashes, which spreads a wave over sites and is the same in each rollout.
func FillWave(r *gallery.Rollout, wave int, hosts []RolloutHost) (added []RolloutHost) {
	type candidate struct {
		*RolloutHost
		rank [sha256.Size]byte
	}
	var candidates []candidate
	key, value, byLabel := r.Plan.Waves[wave].Label()
	missing := (len(hosts)*r.Plan.Waves[wave].Percent() + 99) / 100
	for i, h := range hosts {
		if label, has := h.Labels[key]; h.Member != nil {
			missing--
		} else if h.Status.Online && (!byLabel || has && label == value) {
			candidates = append(candidates, candidate{&hosts[i], sha256.Sum256([]byte(h.Ref.Name))})
		}
	}
	if !byLabel && missing < len(candidates) {
		slices.SortFunc(candidates, func(a, b candidate) int { return bytes.Compare(a.rank[:], b.rank[:]) })
		candidates = candidates[:max(missing, 0)]
	}
	for _, c := range candidates {
		c.Member = &gallery.RolloutMember{Rollout: r.ID, Host: c.ID, Wave: wave}
		added = append(added, *c.RolloutHost)
	}
	return added
}
