// Package hosts applies the commands of hosts, and remembers the revoked content that they may hold.
package hosts

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(hostPut),
	apply.Handle(hostRotate),
	apply.Handle(hostRetry),
	apply.Handle(hostDelete),
	apply.Handle(hostReports),

	apply.Handle(joinTokenPut),
	apply.Handle(joinTokenDelete),
	apply.Handle(hostJoin),
}

func hostPut(e *apply.Entry, c *command.HostPut) (*gallery.Host, error) {
	row := c.Host
	name := row.Ref.Name
	sub := row.Ref.Subscription
	if !e.Described() {
		e.AddNote(fmt.Sprintf("scope %s", row.Scope))
	}

	row.ETag = 0
	row.Created = e.Now()
	row.Pins = nil
	row.Retry = 0
	limit, _ := e.QuotaLimit(gallery.QuotaHosts, sub, "")
	switch old := e.Host(row.Ref); {
	case old != nil && old.ID == row.ID:
		row.ETag = old.ETag
		row.Created = old.Created
		row.Pins = old.Pins
		row.Retry = old.Retry
		if row.Credential != old.Credential {
			e.AddNote("credential rotated")
		}
	case c.If.ETag != 0 || c.If.Exists:
		return nil, apply.Fail(gallery.ErrPrecondition, name, "the host was deleted")
	case old != nil || e.HostByID(row.ID) != nil:
		return nil, apply.Fail(gallery.ErrConflict, name,
			"the subscription already has a host of this name; choose another name, or rotate that host's credential")
	case e.Subscription(sub) == nil:
		return nil, apply.NotFound("subscription", sub)
	case int64(e.HostCount(sub)) >= limit:
		return nil, apply.Fail(gallery.ErrQuota, name,
			"the subscription may have %d hosts; delete one, or ask an operator to raise the quota Hosts", limit)
	}
	if err := apply.CheckPrecondition(c.If, name, row.ETag); err != nil {
		return nil, err
	}

	row.ETag = e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

// UnboundTime returns the creation time for a gallery or image. It differs from those that scopes are bound to, even
// if the state's time has stood still since an earlier resource of the same name was created.
func UnboundTime(tx *state.Tx) time.Time {
	bound := map[time.Duration]bool{}
	add := func(scope []gallery.HostScope) {
		for _, s := range scope {
			if !s.Created.Before(tx.Now()) {
				bound[s.Created.Sub(tx.Now())] = true
			}
		}
	}
	for host := range tx.Hosts("") {
		add(host.Scope)
	}
	for _, token := range tx.HostJoinTokens("") {
		add(token.Scope)
	}
	var offset time.Duration
	for bound[offset] {
		offset++
	}
	return tx.Now().Add(offset)
}

func hostRotate(e *apply.Entry, c *command.HostRotate) (*gallery.Host, error) {
	old, err := existingHost(e.View, c.Ref, c.If)
	if err != nil {
		return nil, err
	}
	row := *old
	row.Credential, row.ETag = c.Credential, e.Index()
	state.Put(e.Tx, &row)
	return &row, nil
}

func hostRetry(e *apply.Entry, c *command.HostRetry) (*gallery.Host, error) {
	old, err := existingHost(e.View, c.Ref, command.Precondition{})
	if err != nil {
		return nil, err
	}
	row := *old
	row.Retry = e.Index()
	state.Put(e.Tx, &row)
	RecordEvent(e.Tx, c.Ref, gallery.HostEvent{Kind: "retried"})
	return &row, nil
}

func hostDelete(e *apply.Entry, c *command.HostDelete) (*apply.None, error) {
	row, err := existingHost(e.View, c.Ref, c.If)
	if err == nil {
		for _, r := range e.Rollouts() { // a host that joins again can get the same id
			if member := e.RolloutMember(r, row.ID); member != nil {
				state.Delete(e.Tx, member)
			}
		}
		logSwitches(e.Tx, switchEvents(e.Tx, row, e.HostStatus(row.Ref), nil))
		state.Delete(e.Tx, &gallery.HostStatus{Host: row.Ref})
		state.Delete(e.Tx, row)
	}
	return nil, err
}

func existingHost(view *state.View, ref gallery.HostRef, p command.Precondition) (*gallery.Host, error) {
	row := view.Host(ref)
	if row == nil {
		return nil, apply.NotFound("host", ref.Name)
	}
	return row, apply.CheckPrecondition(p, ref.Name, row.ETag)
}

func hostReports(e *apply.Entry, c *command.HostReports) (*apply.None, error) {
	var switches []gallery.Event
	for _, change := range c.Changes {
		if host := e.HostByID(change.Host); host != nil {
			switches = append(switches, changeHostStatus(e.Tx, host, change)...)
		}
	}
	logSwitches(e.Tx, switches)
	return nil, nil
}

// changeHostStatus returns the events of the switches that the change reports.
func changeHostStatus(tx *state.Tx, host *gallery.Host, c command.HostChange) []gallery.Event {
	row := gallery.HostStatus{Host: host.Ref}
	old := tx.HostStatus(host.Ref)
	if old != nil {
		row = *old
	} else if c.Report == nil {
		return nil
	}
	before := row

	// A node's clock can be ahead, and a corrected state time can be behind the stored contact.
	contact := c.Contact.UTC()
	if contact.After(tx.Now()) {
		contact = tx.Now()
	}
	if !contact.Before(row.Contact) || row.Contact.After(tx.Now()) {
		row.Contact = contact
		row.Online = !c.Offline
	} else if !c.Offline {
		row.Online = true
	}

	if r := c.Report; r != nil {
		if r.Check() != nil {
			return nil
		}
		if r.Agent.Session != row.Agent.Session || r.Agent.Sequence >= row.Agent.Sequence {
			row.Agent, row.Images = r.Agent, mergeHostImages(row.Images, r)
		}
	}

	addChanges(tx, &row, &before)
	state.Put(tx, &row)
	return switchEvents(tx, host, old, &row)
}

// mergeHostImages replaces the images that a report covers. Those of its other parts stay until these arrive.
func mergeHostImages(old []gallery.HostImage, r *command.HostReport) []gallery.HostImage {
	within := func(n int) int { return min(n, len(old)) }
	end := r.Before + len(r.Images)
	images := slices.Concat(old[:within(r.Before)], r.Images, old[within(end):within(end+r.After)])
	for i := range images {
		images[i].ErrorTime = images[i].ErrorTime.UTC()
	}
	return images
}

// KeepRevocations records the revoked ones among the builds of an image, for the hosts that may still hold them.
func KeepRevocations(tx *state.Tx, image gallery.ImageRef, builds ...gallery.Build) {
	if !apply.Knows(tx.View, feature.HostRevocations) || image.Kind != gallery.ArtifactImage {
		return
	}
	added := false
	for _, b := range builds {
		if b.Revoked && !b.Root.IsZero() {
			state.Put(tx, &gallery.RevokedContent{
				Version: gallery.VersionRef{ImageRef: image, Version: b.Version},
				Root:    b.Root,
				Index:   tx.Index(),
			})
			added = true
		}
	}
	if added {
		TrimRevokedContents(tx, image.Subscription, gallery.MaxRevokedContents)
	}
}

// TrimRevokedContents deletes the oldest rows of a subscription, until at most limit are left.
func TrimRevokedContents(tx *state.Tx, sub gallery.SubscriptionID, limit int) {
	for _, row := range oldestRevokedContents(tx.RevokedContents(sub), limit) {
		state.Delete(tx, row)
	}
}

func oldestRevokedContents(rows []*gallery.RevokedContent, limit int) []*gallery.RevokedContent {
	if len(rows) <= limit {
		return nil
	}
	slices.SortStableFunc(rows, func(a, b *gallery.RevokedContent) int { return cmp.Compare(a.Index, b.Index) })
	return rows[:len(rows)-limit]
}
