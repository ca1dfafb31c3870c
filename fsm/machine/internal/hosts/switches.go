package hosts

import (
	"slices"

	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// This file writes the versions of hosts to the activity log. For each name that a host follows, the events form a chain
// from "unknown" to "unknown", so that the log alone says what the host held, also after its deletion.

func logSwitches(tx *state.Tx, events []gallery.Event) {
	if apply.Knows(tx.View, feature.HostSwitches) {
		apply.AppendEvent(tx, events...)
	}
}

// LogCurrentVersions starts the chains of the existing hosts. It runs when the cluster reaches feature.HostSwitches.
func LogCurrentVersions(tx *state.Tx) {
	for _, host := range slices.Collect(tx.Hosts("")) {
		apply.AppendEvent(tx, switchEvents(tx, host, nil, tx.HostStatus(host.Ref))...)
	}
}

// switchEvents describes the differences between two statuses of a host. old is nil before the host's first report, and
// now is nil after its deletion.
func switchEvents(tx *state.Tx, host *gallery.Host, old, now *gallery.HostStatus) (events []gallery.Event) {
	var logged []gallery.HostSwitch
	for _, status := range []*gallery.HostStatus{now, old} {
		if status == nil {
			continue
		}
		for i := range status.Images {
			s, changed := switchOf(&status.Images[i], old, now)
			if !changed || slices.Contains(logged, s) || !s.Valid() {
				continue
			}
			logged = append(logged, s)
			events = append(events, gallery.Event{
				Time:      tx.Now(),
				Category:  gallery.CategoryResourceHealth,
				Operation: gallery.HostSwitchOperation,
				Resource:  host.Ref.Scope(),
				Status:    gallery.EventSucceeded,
				Caller:    string(host.ID),
				Origin:    gallery.Origin{CallerName: "host " + host.Ref.Name, Note: s.String()},
			})
		}
	}
	return events
}

// switchOf compares what two statuses have for one name. A version that was published again under the same number, with
// another disk, counts as a change.
func switchOf(name *gallery.HostImage, old, now *gallery.HostStatus) (s gallery.HostSwitch, changed bool) {
	from, to := currentIn(old, name), currentIn(now, name)
	if from.Is(to.Version, to.Root) {
		return s, false
	}
	s = gallery.HostSwitch{Follow: name.Follow, Driver: name.Driver, From: gallery.HeldName(from.Version), To: gallery.HeldName(to.Version)}
	return s, s.From != gallery.HeldUnknown || s.To != gallery.HeldUnknown
}

func currentIn(status *gallery.HostStatus, name *gallery.HostImage) gallery.HeldVersion {
	if status == nil {
		return gallery.HeldVersion{Version: gallery.HeldUnknown}
	}
	var held gallery.HeldVersion
	for i := range status.Images {
		if image := &status.Images[i]; image.Follow == name.Follow && image.Driver == name.Driver {
			held = image.CurrentVersion()
			break
		}
	}
	return held
}
