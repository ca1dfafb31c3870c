package command

import (
	"time"

	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindHostPut     Kind = 640
	KindHostRotate  Kind = 641
	KindHostDelete  Kind = 642
	KindHostReports Kind = 643
	KindHostPin     Kind = 644
	KindHostRetry   Kind = 645

	KindHostJoinTokenPut    Kind = 646
	KindHostJoinTokenDelete Kind = 647
	KindHostJoin            Kind = 648
)

var hostDefs = []Def{
	declare[HostPut, gallery.Host]("host.put", feature.Hosts, byUser),
	declare[HostRotate, gallery.Host]("host.rotate", feature.Hosts, byUser),
	declare[HostDelete, noValue]("host.delete", feature.Hosts, byUser),
	declare[HostReports, noValue]("host.reports", feature.Hosts, byAnyNode),
	declare[HostPin, gallery.Host]("host.pin", feature.Rollouts, byUser),
	declare[HostRetry, gallery.Host]("host.retry", feature.Rollouts, byUser),
	declare[HostJoinTokenPut, gallery.HostJoinToken]("hostJoinToken.put", feature.HostJoins, byUser),
	declare[HostJoinTokenDelete, noValue]("hostJoinToken.delete", feature.HostJoins, byUser),
	declare[HostJoin, gallery.Host]("host.join", feature.HostJoins, byUser),
}

// HostPut adds or changes a host. It fails with ErrConflict if a host with another id has the name, and with ErrQuota
// above gallery.QuotaHosts. Its result is the *gallery.Host.
type HostPut struct {
	Host gallery.Host `cbor:"1,keyasint"` // apply sets ETag, Created, Pins and Retry
	If   Precondition `cbor:"2,keyasint,omitzero"`
}

// HostRotate replaces the credential of a host. Its result is the *gallery.Host.
type HostRotate struct {
	Ref        gallery.HostRef        `cbor:"1,keyasint"`
	Credential gallery.HostCredential `cbor:"2,keyasint"`
	If         Precondition           `cbor:"3,keyasint,omitzero"`
}

// HostDelete removes a host, its credential and its status.
type HostDelete struct {
	Ref gallery.HostRef `cbor:"1,keyasint"`
	If  Precondition    `cbor:"2,keyasint,omitzero"`
}

// HostPin pins a host to a version of an image in its subscription. It fails with ErrConflict unless the host's channel has
// served the version. Its result is the *gallery.Host.
type HostPin struct {
	Ref     gallery.HostRef  `cbor:"1,keyasint"`
	Image   gallery.ImageRef `cbor:"2,keyasint"`
	Version *gallery.Version `cbor:"3,keyasint,omitempty"` // nil removes the pin
}

// HostRetry asks a host's agent to end its backoff. Its result is the *gallery.Host.
type HostRetry struct {
	Ref gallery.HostRef `cbor:"1,keyasint"`
}

// HostReports stores changes in the status of hosts. Build it with PackHostChanges. It skips changes that are invalid
// or outdated, or whose host was deleted, so that one host cannot fail the reports of others.
type HostReports struct {
	Changes []HostChange `cbor:"1,keyasint"`
}

// HostChange is a host's report, or a transition between online and offline.
type HostChange struct {
	Host    gallery.HostID `cbor:"1,keyasint"`
	Contact time.Time      `cbor:"2,keyasint"` // the last contact
	// Offline is ignored if the state has a later contact.
	Offline bool `cbor:"3,keyasint,omitempty"`
	// Report is nil to keep the stored one. It is ignored if the state has a later one of the same session.
	Report *HostReport `cbor:"4,keyasint,omitempty"`
}

// HostReport is an agent's report, or a part of one that is too large for one command.
type HostReport struct {
	Agent  gallery.HostAgent   `cbor:"1,keyasint"`
	Images []gallery.HostImage `cbor:"2,keyasint,omitempty"`
	// Before and After count the images in the other parts. PackHostChanges sets them.
	Before int `cbor:"3,keyasint,omitempty"`
	After  int `cbor:"4,keyasint,omitempty"`
}

func (*HostPut) Kind() Kind     { return KindHostPut }
func (*HostRotate) Kind() Kind  { return KindHostRotate }
func (*HostDelete) Kind() Kind  { return KindHostDelete }
func (*HostReports) Kind() Kind { return KindHostReports }
func (*HostPin) Kind() Kind     { return KindHostPin }
func (*HostRetry) Kind() Kind   { return KindHostRetry }

func (c *HostPut) Check() error { return c.Host.Validate() }

func (c *HostRotate) Check() error {
	if err := gallery.CheckHostName(c.Ref.Name); err != nil {
		return err
	}
	return c.Credential.Validate()
}

func (c *HostDelete) Check() error { return gallery.CheckHostName(c.Ref.Name) }
func (c *HostRetry) Check() error  { return gallery.CheckHostName(c.Ref.Name) }

func (c *HostPin) Check() error {
	if c.Image.Subscription != c.Ref.Subscription || c.Image.Kind != gallery.ArtifactImage {
		return invalid("image", "must be an image in the host's subscription")
	}
	return first(gallery.CheckHostName(c.Ref.Name), checkImageRef(c.Image))
}

// Check accepts any batch, which MaxSize bounds. Apply checks each report.
func (c *HostReports) Check() error { return nil }

// Check checks the limits of a report.
func (r *HostReport) Check() error {
	const limit = gallery.MaxHostImages + 1 // and a row for the error of a pattern
	if min(r.Before, r.After) < 0 || max(r.Before, r.After) > limit || r.Before+len(r.Images)+r.After > limit {
		return invalid("images", "at most %d", limit)
	}
	for i := range r.Images {
		if err := r.Images[i].Validate(); err != nil {
			return err
		}
	}
	return r.Agent.Validate()
}

func hostTarget(ref gallery.HostRef) Target { return Target{gallery.HostType, ref.Scope()} }

func (c *HostPut) Action(Resolver) Action    { return hostTarget(c.Host.Ref).write() }
func (c *HostRotate) Action(Resolver) Action { return hostTarget(c.Ref).action("rotate") }
func (c *HostDelete) Action(Resolver) Action { return hostTarget(c.Ref).delete() }
func (c *HostPin) Action(Resolver) Action    { return hostTarget(c.Ref).write() }
func (c *HostRetry) Action(Resolver) Action  { return hostTarget(c.Ref).action("retry") }

// IgnoresLocks implements LockExempt: a lock must not keep a leaked credential valid.
func (*HostRotate) IgnoresLocks() {}

// maxHostChanges is the space for the changes of one HostReports, in bytes. The rest is for the header.
const maxHostChanges = MaxSize - 1<<10

// PackHostChanges divides changes into commands that fit MaxSize. They must be committed in order. It omits reports
// that fail HostReport.Check.
func PackHostChanges(changes []HostChange) (packed []*HostReports) {
	free := 0
	var add func(HostChange)
	add = func(c HostChange) {
		encoded, err := Marshal(c)
		switch {
		case err != nil:
			return
		case len(encoded) > maxHostChanges: // a single valid image always fits
			first := *c.Report
			second := *c.Report
			half := len(c.Report.Images) / 2
			first.Images, second.Images = first.Images[:half], second.Images[half:]
			first.After = first.After + len(second.Images)
			second.Before = second.Before + half
			add(HostChange{c.Host, c.Contact, c.Offline, &first})
			add(HostChange{c.Host, c.Contact, c.Offline, &second})
			return
		case len(encoded) > free:
			packed = append(packed, &HostReports{})
			free = maxHostChanges
		}

		last := packed[len(packed)-1]
		last.Changes = append(last.Changes, c)
		free = free - len(encoded)
	}

	for _, c := range changes {
		if gallery.ValidID(string(c.Host)) && (c.Report == nil || c.Report.Check() == nil) {
			add(c)
		}
	}
	return packed
}

// HostJoinTokenPut adds a join token for hosts, and deletes the expired ones. It fails with ErrQuota above
// gallery.MaxHostJoinTokens. Its result is the *gallery.HostJoinToken.
type HostJoinTokenPut struct {
	Token gallery.HostJoinToken `cbor:"1,keyasint"` // apply sets Used, Created and Generation
}

// HostJoinTokenDelete revokes a join token. The hosts that have joined with it stay.
type HostJoinTokenDelete struct {
	Subscription gallery.SubscriptionID `cbor:"1,keyasint"`
	ID           gallery.TokenID        `cbor:"2,keyasint"`
}

// HostJoin adds a host for one use of a join token, whose secret the proposer has checked. It fails like HostPut, and with
// ErrUnauthenticated if the token is no longer valid. A repeat changes nothing. Its result is the *gallery.Host.
type HostJoin struct {
	Token      gallery.TokenID        `cbor:"1,keyasint"`
	Ref        gallery.HostRef        `cbor:"2,keyasint"`
	ID         gallery.HostID         `cbor:"3,keyasint"`
	Credential gallery.HostCredential `cbor:"4,keyasint"`
}

func (*HostJoinTokenPut) Kind() Kind    { return KindHostJoinTokenPut }
func (*HostJoinTokenDelete) Kind() Kind { return KindHostJoinTokenDelete }
func (*HostJoin) Kind() Kind            { return KindHostJoin }

func (c *HostJoinTokenPut) Check() error    { return c.Token.Validate() }
func (c *HostJoinTokenDelete) Check() error { return checkID("id", c.ID) }

func (c *HostJoin) Check() error {
	return first(checkID("token", c.Token), gallery.CheckHostName(c.Ref.Name), checkID("id", c.ID), c.Credential.Validate())
}

func hostJoinTokenTarget(sub gallery.SubscriptionID, id gallery.TokenID) Target {
	const resourceType = "Loggia.Fleet/joinTokens"
	return Target{resourceType, sub.Scope() + "/providers/" + resourceType + "/" + string(id)}
}

func (c *HostJoinTokenPut) Action(Resolver) Action {
	return hostJoinTokenTarget(c.Token.Subscription, c.Token.ID).write()
}

func (c *HostJoinTokenDelete) Action(Resolver) Action {
	return hostJoinTokenTarget(c.Subscription, c.ID).delete()
}

func (c *HostJoin) Action(Resolver) Action { return hostTarget(c.Ref).write() }

// IgnoresLocks implements LockExempt: a lock must not keep a leaked token valid.
func (*HostJoinTokenDelete) IgnoresLocks() {}
