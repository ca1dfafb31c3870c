package state

import (
	"fmt"
	"slices"
	"time"

	"loggia/gallery"
)

// Retention evaluates a policy for the versions of one definition. The preview and apply both use it.
type Retention struct {
	view   *View
	policy gallery.RetentionPolicy
	now    time.Time
	// newest are the highest versions that are readable in all their regions, in descending order. Only these count
	// towards the policy's numbers, so failed builds and damaged or revoked versions cannot push out the good ones.
	newest   []gallery.Version
	latest   map[gallery.RegionName]*gallery.ImageVersion
	channels map[gallery.Version]string // see channelExemptions
}

// Retention prepares the evaluation of a policy.
func (v *View) Retention(ref gallery.ImageRef, policy gallery.RetentionPolicy, now time.Time) *Retention {
	r := &Retention{view: v, policy: policy, now: now, latest: map[gallery.RegionName]*gallery.ImageVersion{}}
	r.channels = v.channelExemptions(ref)
	absent := func(s gallery.RegionStatus) bool { return !s.Present }
	for next := range v.iterate(versions.name, "id", imageKey(ref), true) {
		if len(r.newest) >= max(policy.Keep, policy.MaxVersions) {
			break
		}
		row := next.(*gallery.ImageVersion)
		if v.Revocation(row.Ref) != nil {
			continue
		}
		if status := v.ObservedStatus(row); len(row.Imports) == 0 && len(status) > 0 && !slices.ContainsFunc(status, absent) {
			r.newest = append(r.newest, row.Ref.Version)
		}
	}
	return r
}

// Decide returns what happens to a version, and why.
func (r *Retention) Decide(row *gallery.ImageVersion) (action gallery.RetentionAction, reason string) {
	p := r.policy
	beyond := func(n int) bool { return n > 0 && len(r.newest) >= n && row.Ref.Version.Compare(r.newest[n-1]) < 0 }
	switch {
	case p.Keep > 0 && !beyond(p.Keep):
		return gallery.RetentionKeep, fmt.Sprintf("among the newest %d", p.Keep)
	case beyond(p.MaxVersions):
		action, reason = gallery.RetentionDelete, fmt.Sprintf("beyond the maximum of %d versions", p.MaxVersions)
	case p.MaxAge > 0 && r.now.Sub(row.Created) > p.MaxAge:
		action, reason = gallery.RetentionDelete, "older than the maximum age"
	case p.Keep > 0 && len(row.Publishing.TargetRegions) > 1:
		action, reason = gallery.RetentionShrink, fmt.Sprintf("not among the newest %d", p.Keep)
	default:
		return gallery.RetentionKeep, "within the policy"
	}
	if exemption := r.exemption(row); exemption != "" {
		return gallery.RetentionKeep, exemption
	}
	if action == gallery.RetentionShrink && !r.healthyAtHome(row) {
		return gallery.RetentionKeep, "no healthy replica in its home region"
	}
	return action, reason
}

// exemption says why a version must not be touched, or returns "".
func (r *Retention) exemption(row *gallery.ImageVersion) string {
	end := row.Publishing.EndOfLife
	switch {
	case len(r.view.BlockingLocks(row.Scope(), true)) > 0:
		return "locked"
	case row.Safety.BlockDeletionBeforeEndOfLife && (end.IsZero() || r.now.Before(end)):
		return "protected until its end of life"
	case r.channels[row.Ref.Version] != "":
		return r.channels[row.Ref.Version]
	case r.policy.KeepUsed > 0 && r.now.Sub(r.view.Downloads(row.Ref).Last) <= r.policy.KeepUsed:
		return "downloaded on " + r.view.Downloads(row.Ref).Last.UTC().Format(time.DateOnly)
	case row.Importing():
		return "being imported"
	case row.ImportFailed():
		return ""
	}
	for _, t := range row.Publishing.TargetRegions {
		latest, known := r.latest[t.Region]
		if !known {
			latest = r.view.Latest(t.Region, row.Ref.ImageRef)
			r.latest[t.Region] = latest
		}
		switch {
		case row.Publishing.ExcludedFromLatest(t.Region):
		case r.view.Revocation(row.Ref) != nil && (latest == nil || row.Ref.Version.Compare(latest.Ref.Version) > 0):
			return "revoked, and not yet replaced in " + string(t.Region)
		case latest == nil || row.Ref.Version.Compare(latest.Ref.Version) > 0:
			return "may become latest in " + string(t.Region)
		case row.Ref.Version.Compare(latest.Ref.Version) == 0:
			return "latest in " + string(t.Region)
		case r.view.Quarantine(latest.Ref) != nil && !r.newerOffered(row, t.Region):
			return "latest for other tenants in " + string(t.Region)
		case !r.readableIn(latest, t.Region) && r.newestReadable(row, t.Region):
			return "newest healthy version in " + string(t.Region)
		}
	}
	return ""
}

// newerOffered reports whether the consumers of a shared gallery get a newer version than row as latest.
func (r *Retention) newerOffered(row *gallery.ImageVersion, region gallery.RegionName) bool {
	for newer := range r.view.VersionsOfImageAfter(row.Ref.ImageRef, &row.Ref.Version) {
		if !newer.Publishing.ExcludedFromLatest(region) && slices.Contains(r.view.OfferedRegions(newer), region) {
			return true
		}
	}
	return false
}

func (r *Retention) healthyAtHome(row *gallery.ImageVersion) bool {
	healthy := func(x *gallery.Replica) bool {
		return x.Key.Region == row.Location && x.State == gallery.ReplicaCompleted && x.Reason == "" && r.view.Readable(x)
	}
	for _, d := range row.Disks {
		if !slices.ContainsFunc(r.view.ReplicasOfDisk(d.Disk), healthy) {
			return false
		}
	}
	_, targeted := row.Publishing.Target(row.Location)
	return targeted && len(row.Imports) == 0
}

func (r *Retention) readableIn(row *gallery.ImageVersion, region gallery.RegionName) bool {
	return slices.ContainsFunc(r.view.ObservedStatus(row), func(s gallery.RegionStatus) bool {
		return s.Region == region && s.Present
	})
}

// newestReadable reports whether row is the highest candidate for latest that is readable in the region.
func (r *Retention) newestReadable(row *gallery.ImageVersion, region gallery.RegionName) bool {
	for newer := range r.view.VersionsOfImageAfter(row.Ref.ImageRef, &row.Ref.Version) {
		if !newer.Publishing.ExcludedFromLatest(region) && r.view.Revocation(newer.Ref) == nil && r.readableIn(newer, region) {
			return false
		}
	}
	return r.readableIn(row, region)
}
