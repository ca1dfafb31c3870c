package releases

import (
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/hosts"
	"loggia/fsm/state"
	"loggia/gallery"
)

func hostPin(e *apply.Entry, c *command.HostPin) (*gallery.Host, error) {
	old := e.Host(c.Ref)
	if old == nil {
		return nil, apply.NotFound("host", c.Ref.Name)
	}
	if old.Pin(c.Image) == nil {
		if !e.HostReads(old, string(c.Image.Gallery), c.Image.Image) || e.Image(c.Image) == nil {
			return nil, apply.Fail(gallery.ErrNotFound, c.Image.String(),
				"the host's scope has no such image; see loggia host show %s", c.Ref.Name)
		} else if c.Version == nil {
			return old, nil
		}
	}

	pin := gallery.HostPin{Version: gallery.VersionRef{ImageRef: c.Image}}
	event := gallery.HostEvent{Kind: "unpinned"}
	if c.Version != nil {
		var err error
		if pin, err = newPin(e.View, old, gallery.VersionRef{ImageRef: c.Image, Version: *c.Version}); err != nil {
			return nil, apply.WithResource(err, c.Image.String())
		}
		event = gallery.HostEvent{Kind: "pinned", Version: c.Version.String()}
	}

	event.Follow = pin.Version.ImageRef.String()
	e.AddNote(fmt.Sprintf("%s %s %s", event.Kind, event.Follow, event.Version))
	hosts.RecordEvent(e.Tx, c.Ref, event)

	row := putPin(e.Tx, old, pin)
	if len(row.Pins) > gallery.MaxHostImages {
		return nil, apply.Fail(gallery.ErrQuota, c.Ref.Name, "a host has at most %d pins; unpin another image", gallery.MaxHostImages)
	}
	return row, nil
}

// newPin binds a pin to those of the host's channels that have served the version. The right to pin therefore cannot
// release anything. A host that follows none yet is taken to follow all.
func newPin(view *state.View, host *gallery.Host, ref gallery.VersionRef) (pin gallery.HostPin, _ error) {
	var regions []gallery.RegionName
	var follows []string
	if status := view.HostStatus(host.Ref); status != nil {
		if view.Region(status.Agent.Region) != nil {
			regions = append(regions, status.Agent.Region)
		}
		for _, report := range status.Images {
			f, ok := view.HostFollows(host, report.Follow)
			if ok && !report.Retired && f.Audience == state.Owner && f.Image.Fold() == ref.ImageRef.Fold() {
				follows = append(follows, f.Selector.String())
			}
		}
	}

	if err := checkChannelVersion(view, &gallery.Channel{Image: ref.ImageRef}, ref.Version, regions); err != nil {
		return pin, err
	}

	version := view.Version(ref)
	pin.Version = version.Ref
	for _, c := range view.Channels(ref.ImageRef) {
		if (follows == nil || slices.Contains(follows, string(c.Name))) && hasServed(view, c, version) {
			if err := checkSignedForChannel(view, c, ref.Version); err != nil {
				return pin, err
			}
			pin.Selectors = append(pin.Selectors, string(c.Name))
		}
	}
	if slices.Contains(follows, "latest") && !slices.ContainsFunc(regions, version.Publishing.ExcludedFromLatest) {
		pin.Selectors = append(pin.Selectors, "latest")
	}

	if len(pin.Selectors) == 0 {
		return pin, apply.Fail(gallery.ErrConflict, "",
			"the host's channel has not served %s; choose a version from loggia channel history", ref.Version)
	}
	return pin, nil
}

// hasServed ignores the moves to an earlier version with the same number.
func hasServed(view *state.View, c *gallery.Channel, version *gallery.ImageVersion) bool {
	return len(view.ChannelRegions(c, version.Ref.Version)) > 0 || slices.ContainsFunc(c.History, func(m gallery.ChannelMove) bool {
		return m.Version == version.Ref.Version && !m.Time.Before(version.Created)
	})
}

// putPin replaces a host's pin for an image. A pin without selectors removes it.
func putPin(tx *state.Tx, host *gallery.Host, pin gallery.HostPin) *gallery.Host {
	row := *host
	row.Pins = slices.DeleteFunc(slices.Clone(row.Pins), func(old gallery.HostPin) bool {
		return old.Version.ImageRef.Fold() == pin.Version.ImageRef.Fold()
	})
	if len(pin.Selectors) > 0 {
		row.Pins = append(row.Pins, pin)
	}
	state.Put(tx, &row)
	return &row
}

func hostsPinnedTo(view *state.View, ref gallery.VersionRef) []*gallery.Host {
	return slices.DeleteFunc(view.PinnedHosts(ref.ImageRef), func(h *gallery.Host) bool {
		return h.Pin(ref.ImageRef).Version.Version != ref.Version
	})
}

// checkAssignmentsSigned refuses a change after which a rollout or a pin would give hosts a version that lacks the channel's
// required signature.
func checkAssignmentsSigned(view *state.View, c *gallery.Channel) error {
	const problem = "which would have no signature by the required key; sign it with that key, or "
	if r := view.Rollout(c.Image, c.Name); r.Active() && !signedForChannel(view, c, r.Version) {
		return apply.Fail(gallery.ErrConflict, c.String(), "it is rolling out %s, "+problem+"abort the rollout first", r.Version)
	}
	signed := map[gallery.Version]bool{}
	for _, host := range view.PinnedHosts(c.Image) {
		pin := host.Pin(c.Image)
		if number := pin.Version.Version; !signed[number] && slices.Contains(pin.Selectors, string(c.Name)) {
			signed[number] = signedForChannel(view, c, number)
			if !signed[number] {
				return apply.Fail(gallery.ErrConflict, c.String(), "a host is pinned to %s, "+problem+"unpin it first", number)
			}
		}
	}
	return nil
}
