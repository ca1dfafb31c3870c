package state

import (
	"slices"
	"strings"

	"loggia/gallery"
)

// HostAssignment is what one host should hold for a name: its pin, else the version of a rollout that has reached it, else
// what everyone gets. Lookups, polls and the states of hosts all use it. It is comparable, so that hosts with equal
// assignments can share work.
type HostAssignment struct {
	image    gallery.ImageRef
	selector string
	audience Audience

	pin, offer      gallery.Version
	pinned, offered bool
	// Resumed is that of the offering rollout. It tells a renewed offer from one that a pause has interrupted.
	Resumed uint64
	// Held means that the host may download and check the offered version, but not switch to it.
	Held bool
}

// Assign returns the assignment of a host, or that of everyone else if host is nil. recent is the report of the host's present
// request, or nil. It replaces the stored one, which a restore may have set back.
func (v *View) Assign(host *gallery.Host, f Followed, recent []gallery.HostImage) HostAssignment {
	a := pinOf(host, f)
	if host == nil || f.Audience != Owner || f.Selector.Channel == "" {
		return a
	}
	r := v.Rollout(f.Image, f.Selector.Channel)
	if !r.Active() || v.RolloutMember(r, host.ID) == nil {
		return a
	}
	a.offered = r.State == gallery.RolloutRunning
	if !a.offered {
		a.offered, a.Held = stoppedOffer(v, r, host, recent)
	}
	if a.offered {
		a.offer = r.Version
		a.Resumed = r.Resumed
	}
	return a
}

// stoppedOffer decides whether a host in a stopped rollout is still offered the rollout's version.
//
// It is if the version is already current on the host. A host that has begun the update keeps the offer if a user has paused
// the rollout, or if its update has failed. Any other host that has begun gets the offer as held, if its agent supports that
// and its current version is not revoked: it may then download and check the version, but not switch to it.
func stoppedOffer(v *View, r *gallery.Rollout, host *gallery.Host, recent []gallery.HostImage) (offered, held bool) {
	images := recent
	version := r.Version.String()
	if recent == nil {
		images = v.HostStatus(host.Ref).Images
	}
	retried := v.RolloutMember(r, host.ID).Failed && host.Retry > r.ID // a retry clears the error
	for _, i := range images {
		switch begun := i.Target == version && i.Window == ""; {
		case !strings.EqualFold(i.Follow, r.String()):
		case i.Current == version, begun && (r.Cause == gallery.RolloutByRequest || i.Error != "" || retried):
			return true, false
		case begun && recent != nil && i.Check != "": // only a poll conveys a hold, and agents up to 0.5.0 would ignore it
			held = i.Current != "" && !v.HeldRevoked(r.Image, i.CurrentVersion())
		}
	}
	return held, held
}

// pinOf is Assign without rollouts.
func pinOf(host *gallery.Host, f Followed) HostAssignment {
	a := HostAssignment{image: f.Image, selector: f.Selector.String(), audience: f.Audience}
	if host != nil && f.Audience == Owner {
		if pin := host.Pin(f.Image); pin != nil && slices.Contains(pin.Selectors, a.selector) {
			a.pin = pin.Version.Version
			a.pinned = true
		}
	}
	return a
}

// PinnedTo returns the pinned version, or nil if there is none or it is revoked.
func (a HostAssignment) PinnedTo(v *View) *gallery.ImageVersion { return a.usable(v, a.pin, a.pinned) }

// Offered returns the version that a rollout offers, or nil. It need not have reached the host's region.
func (a HostAssignment) Offered(v *View) *gallery.ImageVersion {
	return a.usable(v, a.offer, a.offered)
}

func (a HostAssignment) usable(v *View, number gallery.Version, isSet bool) *gallery.ImageVersion {
	if ref := (gallery.VersionRef{ImageRef: a.image, Version: number}); isSet && v.Withheld(ref, a.audience) == nil {
		return v.Version(ref)
	}
	return nil
}

// Resolve is View.Resolve for the assignment's host.
func (a HostAssignment) Resolve(v *View, region gallery.RegionName) (*gallery.ImageVersion, error) {
	present := func(row *gallery.ImageVersion) bool {
		return row != nil && slices.ContainsFunc(row.Publishing.TargetRegions, func(t gallery.TargetRegion) bool {
			return (region == "" || t.Region == region) && v.servable(row, t.Region, a.audience)
		})
	}
	if row := a.PinnedTo(v); present(row) {
		return row, nil
	} else if row != nil {
		return nil, errNotInRegion("this host is pinned to %s, which is not complete in its region", a.pin)
	}
	if row := a.Offered(v); present(row) {
		return row, nil
	}
	selector, _ := gallery.ParseSelector(a.selector) // it is the text of a Selector
	return v.Resolve(a.image, selector, region, a.audience)
}

// PinnedHosts returns the hosts that have a pin for an image.
func (v *View) PinnedHosts(image gallery.ImageRef) []*gallery.Host {
	return list(v, hosts, "pinned", imageKey(image))
}

func pinnedKeys(h *gallery.Host) (keys [][]byte) {
	for _, pin := range h.Pins {
		keys = append(keys, imageKey(pin.Version.ImageRef))
	}
	return keys
}
