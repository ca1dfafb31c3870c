package hostview

import (
	"slices"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// signatureRetry is the time that an agent has to act on a new signature, before its unchanged error counts again.
const signatureRetry = time.Minute

// evaluation is what the cluster knows about a host's report on one name.
type evaluation struct {
	report *gallery.HostImage
	name   *name
	release
	state   string
	refused bool     // the host does not follow the name, because its pattern cannot take it
	revoked []string // the versions of this report that are revoked and not withdrawn
}

// evaluate returns the evaluations of all of a host's reports. It is the only definition of ready: the released version
// is current, and the host offers no revoked version under any name.
func (f *Fleet) evaluate(host *gallery.Host, status *gallery.HostStatus) []evaluation {
	all := make([]evaluation, len(status.Images))
	for i := range all {
		all[i] = f.evaluateName(host, status, &status.Images[i])
	}
	for _, offer := range all {
		if len(offer.revoked) == 0 {
			continue
		}
		for i := range all {
			e := &all[i]
			if e.state == v1.HostFailed || e.report.Retired && len(e.revoked) == 0 {
				continue
			}
			e.state = v1.HostUpdating
			if offer.report.Error != "" {
				e.state = v1.HostFailed
			}
		}
	}
	return all
}

// evaluateName ignores revoked versions in the state that it sets. A name outside the host's scope is treated like one
// that does not exist.
func (f *Fleet) evaluateName(host *gallery.Host, status *gallery.HostStatus, r *gallery.HostImage) evaluation {
	e := evaluation{report: r, name: f.name(host.Ref.Subscription, r.Follow)}
	readable := f.reads(host, e.name)
	switch {
	case r.Retired:
	case readable && e.name.exists:
		e.release = f.release(e.name, host, status.Agent.Region)
	case !readable && follows(host, e.name, r):
		e.obstacle = "its scope no longer covers the image; set it with loggia host update, or change the agent's file"
	}

	for _, held := range r.Held() {
		if !held.Withdrawn && f.isRevoked(host, e.name, r.Follow, held) && !slices.Contains(e.revoked, held.Version) {
			e.revoked = append(e.revoked, held.Version)
		}
	}

	switch {
	case r.Retired:
		e.state = v1.HostRetired
	case e.obstacle != "":
		e.state = v1.HostFailed
	case e.signedSince(status.Contact):
		e.state = v1.HostUpdating
	case readable && r.Error != "" && host.Retry != status.Agent.Retry && status.Agent.Learns:
		e.state = v1.HostUpdating // it is about to try again
	case r.Error != "" && r.Target != "" && r.Target == e.version && e.isContent(r.TargetContent):
		e.state = v1.HostFailed // even if it was current before that attempt
	case e.switched():
		e.state = v1.HostReady
	case r.Error != "" && (r.Target == "" || !readable):
		e.state = v1.HostFailed
	default:
		e.state = v1.HostUpdating
	}
	return e
}

// switched reports whether the released version is current on the host.
func (e evaluation) switched() bool {
	current := e.report.CurrentVersion()
	return e.version != "" && current.Is(e.version, e.root) && e.isContent(e.report.CurrentContent) && !current.Withdrawn && !e.importing
}

// awaitedRollout returns the version of an active rollout that is not released to the host yet, or "".
func (e evaluation) awaitedRollout() string {
	r := e.name.rollout
	if r == nil || e.pinned || e.version == "" || e.version == r.Version.String() {
		return ""
	}
	return r.Version.String()
}

// isContent reports whether the content digest that a host reports is that of the released version, and not that of a
// deleted version with the same number. Agents up to 0.5.0 report no digest, which counts as a match.
func (r release) isContent(reported string) bool { return reported == "" || reported == r.content }

// signedSince reports whether the host refused the release for want of a signature, and one was added after a time.
func (e evaluation) signedSince(t time.Time) bool {
	return e.signed.After(t) && e.report.Target == e.version && e.report.ErrorCode == v1.ReportErrorSignature
}

// RefusalStands reports whether a host is counted as updating only because of a new signature, although it has repeated
// its refusal at the given contact, long after that. Storing the contact makes it failed again.
func RefusalStands(v *state.View, host *gallery.Host, status *gallery.HostStatus, contact time.Time) bool {
	for i := range status.Images {
		if r := &status.Images[i]; r.Error != "" {
			if e := New(v).evaluateName(host, status, r); e.signedSince(status.Contact) && !e.signedSince(contact.Add(-signatureRetry)) {
				return true
			}
		}
	}
	return false
}
