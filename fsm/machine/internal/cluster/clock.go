package cluster

import (
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/state"
	"loggia/gallery"
)

// clockTolerance is how far the state's time may be ahead of a confirmed time without being moved back.
const clockTolerance = 30 * time.Second

func expiryHold(e *apply.Entry, c *command.ExpiryHold) (*apply.None, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		if row.ExpiryHold == nil {
			row.ExpiryHold = &gallery.ExpiryHold{Reason: c.Reason, Detail: c.Detail, Since: e.Now()}
		}
		return nil
	})
}

func expiryResume(e *apply.Entry, c *command.ExpiryResume) (*apply.None, error) {
	return nil, changeCluster(e.Tx, func(row *gallery.Cluster) error {
		row.ExpiryHold = nil
		switch ahead := e.Now().Sub(c.Time); {
		case ahead < 0:
			e.SetTime(c.Time)
		case ahead > clockTolerance:
			e.SetTime(c.Time)
			rewind{Tx: e.Tx, by: ahead}.all()
			if row.Recovered.After(e.Now()) {
				row.Recovered = e.Now()
			}
		}
		return nil
	})
}

// rewind corrects rows after the state's time was moved back. Without it, credentials would outlive their lifetime, and
// leases, retries and scrubs would wait until the clock reached the wrong time again.
//
// The times of versions and events are not corrected, since they only delay deletions.
type rewind struct {
	*state.Tx
	by time.Duration
}

func (r rewind) all() {
	r.credentials()
	r.snapshotAccess()
	r.transfers()
	r.repositories()
}

// shift moves each nonzero time back.
func (r rewind) shift(times ...*time.Time) {
	for _, t := range times {
		if !t.IsZero() {
			*t = t.Add(-r.by)
		}
	}
}

// shiftIfFuture moves a start time and its deadlines back if the wrong clock set it, and reports whether it did.
func (r rewind) shiftIfFuture(start *time.Time, deadlines ...*time.Time) bool {
	if !start.After(r.Now()) {
		return false
	}
	r.shift(start)
	r.shift(deadlines...)
	return true
}

func (r rewind) shiftedClaim(c *gallery.Claim) *gallery.Claim {
	if c == nil {
		return nil
	}
	shifted := *c
	r.shift(&shifted.Deadline)
	return &shifted
}

func (r rewind) credentials() {
	apply.Rewrite(r.Tx, r.AllDownloadURLs(), func(u *gallery.DownloadURL) bool { return r.shiftIfFuture(&u.Created, &u.Expires) })
	apply.Rewrite(r.Tx, r.AccessTokens(), func(t *gallery.AccessToken) bool { return r.shiftToken(&t.Created, &t.Expires) })
	apply.Rewrite(r.Tx, r.JoinTokens(), func(t *gallery.JoinToken) bool { return r.shiftToken(&t.Created, &t.Expires) })
	apply.Rewrite(r.Tx, r.View.HostJoinTokens(""), func(t *gallery.HostJoinToken) bool {
		return r.shiftToken(&t.Created, &t.Expires)
	})
	for _, tenant := range r.Tenants() {
		apply.Rewrite(r.Tx, r.Principals(tenant.ID), func(p *gallery.Principal) (changed bool) {
			p.Secrets = slices.Clone(p.Secrets)
			for i := range p.Secrets {
				changed = r.shiftToken(&p.Secrets[i].Created, &p.Secrets[i].Expires) || changed
			}
			return changed
		})
	}
}

// shiftToken is shiftIfFuture for an expiry that came from a system clock. An expiry that precedes its creation time
// was set after that clock had been fixed, so it is left unchanged.
func (r rewind) shiftToken(created, expires *time.Time) bool {
	if expires.Before(*created) {
		return r.shiftIfFuture(created)
	}
	return r.shiftIfFuture(created, expires)
}

// snapshotAccess shortens every SAS URL, because grants do not record when they were made.
func (r rewind) snapshotAccess() {
	apply.Rewrite(r.Tx, r.AllSnapshots(), func(s *gallery.Snapshot) bool {
		s.Access = slices.Clone(s.Access)
		for i := range s.Access {
			r.shift(&s.Access[i].Expires)
		}
		return len(s.Access) > 0
	})
}

func (r rewind) transfers() {
	apply.Rewrite(r.Tx, r.Uploads(), func(u *gallery.Upload) bool {
		r.shiftIfFuture(&u.Created, &u.Expires)
		r.shift(&u.Claim.Deadline)
		return true
	})
	apply.Rewrite(r.Tx, r.OpenOperations(), func(o *gallery.Operation) bool { return r.shiftIfFuture(&o.Started, &o.Deadline) })
	for _, region := range r.Regions() {
		apply.Rewrite(r.Tx, r.ReplicasOfRegion(region.Name), func(x *gallery.Replica) bool {
			changed := x.Claim != nil
			x.Claim = r.shiftedClaim(x.Claim)
			for _, t := range []*time.Time{&x.Wanted, &x.Started, &x.Finished, &x.NextRetry} {
				changed = r.shiftIfFuture(t) || changed
			}
			return changed
		})
	}
}

func (r rewind) repositories() {
	for _, store := range r.Stores("") {
		apply.Rewrite(r.Tx, r.RepositoriesOfStore(store.ID), func(x *gallery.Repository) bool {
			x.Claim = r.shiftedClaim(x.Claim)
			if x.Condemned != nil {
				condemned := *x.Condemned
				r.shiftIfFuture(&condemned.Time)
				x.Condemned = &condemned
			}
			if x.Last != nil {
				last := *x.Last
				r.shiftIfFuture(&last.Began)
				r.shiftIfFuture(&last.Ended)
				x.Last = &last
			}
			if x.Checked != nil {
				check := *x.Checked
				for _, t := range []*time.Time{&check.Began, &check.Ended, &check.Round, &check.Whole} {
					r.shiftIfFuture(t)
				}
				x.Checked = &check
			}
			return true
		})
	}
}
