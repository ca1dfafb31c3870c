package state

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/hostreport"
)

var (
	rollouts = &table[gallery.Rollout]{name: "rollout",
		key: func(r *gallery.Rollout) []byte { return text(imageKey(r.Image), r.Channel) }}
	rolloutMembers = &table[gallery.RolloutMember]{name: "rolloutMember",
		key: func(m *gallery.RolloutMember) []byte { return text(number(nil, m.Rollout), m.Host) }}
	rolloutOutcomes = &table[gallery.RolloutOutcome]{name: "rolloutOutcome",
		key: func(o *gallery.RolloutOutcome) []byte { return versionKey(o.Version) }}
)

// Rollout returns a channel's last rollout, or nil.
func (v *View) Rollout(image gallery.ImageRef, channel gallery.ChannelName) *gallery.Rollout {
	return find(v, rollouts, text(imageKey(image), channel))
}

// RolloutsOfImage returns the last rollout of each of an image's channels.
func (v *View) RolloutsOfImage(image gallery.ImageRef) []*gallery.Rollout {
	return list(v, rollouts, "id", imageKey(image))
}

// Rollouts returns the last rollout of every channel.
func (v *View) Rollouts() []*gallery.Rollout { return list(v, rollouts, "id", nil) }

// RolloutMember returns nil unless a host is in a started wave.
func (v *View) RolloutMember(r *gallery.Rollout, host gallery.HostID) *gallery.RolloutMember {
	return find(v, rolloutMembers, text(number(nil, r.ID), host))
}

// RolloutMembers also returns those whose hosts are pinned or no longer follow the channel.
func (v *View) RolloutMembers(r *gallery.Rollout) []*gallery.RolloutMember {
	return list(v, rolloutMembers, "id", number(nil, r.ID))
}

// RolloutOutcome returns what the rollouts of a version have shown, which may be nothing.
func (v *View) RolloutOutcome(ref gallery.VersionRef) gallery.RolloutOutcome {
	if row := find(v, rolloutOutcomes, versionKey(ref)); row != nil {
		return *row
	}
	return gallery.RolloutOutcome{Version: ref}
}

// VersionContent returns what hosts report as the content of a version, or "" if it does not exist.
func (v *View) VersionContent(ref gallery.VersionRef) string {
	var roots []string
	if row := v.Version(ref); row != nil {
		for _, d := range row.Disks {
			if disk := v.Disk(d.Disk); disk != nil {
				roots = append(roots, disk.Root.String())
			}
		}
	}
	return hostreport.Content(strings.Join(roots, " "))
}

// HostsPassed counts the owner's hosts on which a version is current and has passed a check. It is at least the recorded count.
func (v *View) HostsPassed(ref gallery.VersionRef) int {
	version := ref.Version.String()
	content := v.VersionContent(ref)
	passed := map[*gallery.HostStatus]bool{}
	for f := range v.Followers(ref.ImageRef) {
		if r := f.Report; r.Check == gallery.HostCheckPassed && r.Current == version && r.CurrentContent == content &&
			f.Status.Host.Subscription == ref.Subscription {
			passed[f.Status] = true
		}
	}
	return max(len(passed), v.RolloutOutcome(ref).Passed)
}

// VersionUnproven reports whether a rollout of a version has failed, is active or was aborted, on any channel.
func (v *View) VersionUnproven(ref gallery.VersionRef) bool {
	return v.RolloutOutcome(ref).FailedOn != "" || slices.ContainsFunc(v.RolloutsOfImage(ref.ImageRef), func(r *gallery.Rollout) bool {
		return r.Active() && r.Version == ref.Version || slices.Contains(r.Aborted, ref.Version)
	})
}

// UndoneRollout returns a channel's last rollout if it came to nothing: it was aborted, and the channel has not been set or rolled
// back since. An abort that such a change caused does not count.
func (v *View) UndoneRollout(c *gallery.Channel) *gallery.Rollout {
	r := v.Rollout(c.Image, c.Name)
	if r == nil || r.State != gallery.RolloutAborted || r.Cause == gallery.RolloutByMove || r.Cause == gallery.RolloutByRollback {
		return nil
	}
	movedSince := func(m gallery.ChannelMove) bool {
		return (m.Action == gallery.ChannelActionSet || m.Action == gallery.ChannelActionRollback) && m.Time.After(r.Updated)
	}
	if slices.ContainsFunc(c.History, movedSince) {
		return nil
	}
	return r
}

// FallbackOrder returns a channel's stack as the revocation of a version leaves it: the unproven versions below that one
// come last.
func (v *View) FallbackOrder(stack []gallery.ChannelEntry, revoked gallery.VersionRef) []gallery.ChannelEntry {
	at := slices.IndexFunc(stack, func(e gallery.ChannelEntry) bool { return e.Version == revoked.Version })
	if c := v.Cluster(); at < 0 || c == nil || c.Version < feature.RolloutEvidence {
		return stack
	}
	var first, last []gallery.ChannelEntry
	for i, e := range stack {
		if i > at && v.VersionUnproven(gallery.VersionRef{ImageRef: revoked.ImageRef, Version: e.Version}) {
			last = append(last, e)
		} else {
			first = append(first, e)
		}
	}
	return append(first, last...)
}

// RolloutHost is a host that a rollout concerns.
type RolloutHost struct {
	*gallery.Host
	Status *gallery.HostStatus
	Member *gallery.RolloutMember // nil until its wave starts
}

// RolloutHosts returns the hosts that follow a rollout's channel under the gallery's own name, ordered by name. It only counts the
// pinned ones. A member stays if its scope lapses, so that it is seen to fail.
func (v *View) RolloutHosts(r *gallery.Rollout) (hosts []RolloutHost, pinned int) {
	name := r.String()
	followed := Followed{Image: r.Image, Selector: gallery.Selector{Channel: r.Channel}}
	var previous *gallery.HostStatus // a host may install one name with several drivers
	for f := range v.Followers(r.Image) {
		if f.Status == previous || f.Report.Retired || !strings.EqualFold(f.Report.Follow, name) {
			continue
		}
		previous = f.Status
		host := v.Host(f.Status.Host)
		switch member := v.RolloutMember(r, host.ID); {
		case member == nil && !v.HostReads(host, string(r.Image.Gallery), r.Image.Image):
		case pinOf(host, followed).PinnedTo(v) != nil:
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
