package machine

import (
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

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

// rewrite stores a copy of each row for which change returns true.
func rewrite[T state.Row](tx *state.Tx, rows []*T, change func(*T) bool) {
	for _, old := range rows {
		if row := *old; change(&row) {
			state.Put(tx, &row)
		}
	}
}

func (r rewind) credentials() {
	rewrite(r.Tx, r.AllDownloadURLs(), func(u *gallery.DownloadURL) bool { return r.shiftIfFuture(&u.Created, &u.Expires) })
	rewrite(r.Tx, r.AccessTokens(), func(t *gallery.AccessToken) bool { return r.shiftToken(&t.Created, &t.Expires) })
	rewrite(r.Tx, r.JoinTokens(), func(t *gallery.JoinToken) bool { return r.shiftToken(&t.Created, &t.Expires) })
	for _, tenant := range r.Tenants() {
		rewrite(r.Tx, r.Principals(tenant.ID), func(p *gallery.Principal) (changed bool) {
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
	rewrite(r.Tx, r.AllSnapshots(), func(s *gallery.Snapshot) bool {
		s.Access = slices.Clone(s.Access)
		for i := range s.Access {
			r.shift(&s.Access[i].Expires)
		}
		return len(s.Access) > 0
	})
}

func (r rewind) transfers() {
	rewrite(r.Tx, r.Uploads(), func(u *gallery.Upload) bool {
		r.shiftIfFuture(&u.Created, &u.Expires)
		r.shift(&u.Claim.Deadline)
		return true
	})
	rewrite(r.Tx, r.OpenOperations(), func(o *gallery.Operation) bool { return r.shiftIfFuture(&o.Started, &o.Deadline) })
	for _, region := range r.Regions() {
		rewrite(r.Tx, r.ReplicasOfRegion(region.Name), func(x *gallery.Replica) bool {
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
		rewrite(r.Tx, r.RepositoriesOfStore(store.ID), func(x *gallery.Repository) bool {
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
