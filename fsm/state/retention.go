package state

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/internal/printable"
)

// Retention evaluates a policy for the versions of one definition. The preview and apply both use it. It caches its
// lookups, and is not safe for concurrent use.
type Retention struct {
	view   *View
	image  gallery.ImageRef
	policy gallery.RetentionPolicy
	now    time.Time
	// protectsReleases turns on the separate count of excluded versions and the fallback of latest.
	protectsReleases bool
	sparesUse        bool                    // see feature.RetentionSparesUse
	keepsArrivals    bool                    // see feature.RetentionKeepsArrivals
	rankings         [classCount]*ranking    // see rankingOf
	all              []*gallery.ImageVersion // see higherAndLater
	incomplete       map[*gallery.ImageVersion][]gallery.RegionName
	needs            *needs
	followers        map[string][]Follower                 // by current version; see currentOnHost
	releases         map[gallery.ChannelName]*pastReleases // see keptAsRelease
}

// versionClass selects the versions that a version is ranked against.
type versionClass int

const (
	classRelease  versionClass = iota
	classExcluded              // the owner excluded it from latest in all its regions
	classDrained               // a drain did; releases push it out, but it pushes out none
	classCount
)

// ranking holds the highest versions that count for one class, in descending order. It omits versions that are revoked
// or being imported.
type ranking struct {
	// healthy are readable in all their regions. Only these count towards the policy's numbers, so failed builds and
	// damaged versions cannot push out the good ones.
	healthy []*gallery.ImageVersion
	all     []*gallery.ImageVersion // the versions that would count if every region had its replicas
}

// RetentionDecision is what a policy does with one version.
type RetentionDecision struct {
	Action gallery.RetentionAction
	Reason string
	// Blocked is what the policy would do if the regions in WaitsFor had their replicas. It is empty if the policy is
	// not waiting for any region.
	Blocked  gallery.RetentionAction
	WaitsFor []gallery.RegionName
	Since    time.Time // the earliest write among the versions that those regions lack
}

// Retention prepares the evaluation of a policy.
func (v *View) Retention(ref gallery.ImageRef, policy gallery.RetentionPolicy, now time.Time) *Retention {
	knows := func(version uint32) bool { return v.Cluster() != nil && v.Cluster().Version >= version }
	r := &Retention{
		view:             v,
		image:            ref,
		policy:           policy,
		now:              now,
		protectsReleases: knows(feature.RetentionProtectsReleases),
		sparesUse:        knows(feature.RetentionSparesUse),
		keepsArrivals:    knows(feature.RetentionKeepsArrivals),
		incomplete:       map[*gallery.ImageVersion][]gallery.RegionName{},
		releases:         map[gallery.ChannelName]*pastReleases{},
		needs:            newNeeds(v, ref),
	}
	r.needs.fallback = r.protectsReleases && policy.MaxVersions != 1
	return r
}

// rankingOf builds a class's ranking on first use, because a class with few members takes a scan of all versions.
func (r *Retention) rankingOf(class versionClass) *ranking {
	if r.rankings[class] == nil {
		r.rankings[class] = r.rank(class, r.highestFirst)
	}
	return r.rankings[class]
}

func (r *Retention) highestFirst(yield func(*gallery.ImageVersion) bool) {
	for next := range r.view.iterate(versions.name, "id", imageKey(r.image), true) {
		if !yield(next.(*gallery.ImageVersion)) {
			return
		}
	}
}

// rank builds a ranking from candidates in descending order.
func (r *Retention) rank(class versionClass, candidates iter.Seq[*gallery.ImageVersion]) *ranking {
	out := &ranking{}
	limit := max(r.policy.Keep, r.policy.MaxVersions)
	for row := range candidates {
		if len(out.healthy) >= limit {
			break
		}
		if !r.countsFor(class, row) {
			continue
		}
		if len(out.all) < limit {
			out.all = append(out.all, row)
		}
		if len(r.lacking(row)) == 0 {
			out.healthy = append(out.healthy, row)
		}
	}
	return out
}

// countsFor reports whether a version is among those that the versions of a class are ranked against.
func (r *Retention) countsFor(class versionClass, row *gallery.ImageVersion) bool {
	other := r.classOf(row)
	return (other == class || class == classDrained && other == classRelease) &&
		len(row.Imports) == 0 && len(row.Publishing.TargetRegions) > 0 && r.view.Revocation(row.Ref) == nil
}

func (r *Retention) classOf(row *gallery.ImageVersion) versionClass {
	switch {
	case !r.protectsReleases || !row.Publishing.ExcludedEverywhere():
		return classRelease
	case row.ExcludedByDrain:
		return classDrained
	}
	return classExcluded
}

// lacking returns the target regions in which a version is not readable.
func (r *Retention) lacking(row *gallery.ImageVersion) []gallery.RegionName {
	regions, known := r.incomplete[row]
	if known {
		return regions
	}
	for _, s := range r.view.ObservedStatus(row) {
		if !s.Present {
			regions = append(regions, s.Region)
		}
	}
	r.incomplete[row] = regions
	return regions
}

// Decide returns what happens to a version, and why.
func (r *Retention) Decide(row *gallery.ImageVersion) (action gallery.RetentionAction, reason string) {
	d := r.Evaluate(row)
	return d.Action, d.Reason
}

// Evaluate is like Decide, and also reports what the policy waits for.
func (r *Retention) Evaluate(row *gallery.ImageVersion) RetentionDecision {
	keep := func(reason string) RetentionDecision {
		return RetentionDecision{Action: gallery.RetentionKeep, Reason: reason}
	}

	class := r.rankingAgainst(row)
	action, reason := r.rule(row, class.healthy)
	wanted := action
	wantedReason := reason
	if action == gallery.RetentionKeep {
		wanted, wantedReason = r.rule(row, class.all)
	}
	if wanted == gallery.RetentionKeep {
		return keep(cmp.Or(r.keptAsArrival(row), reason))
	}

	exemption, arrivesIn := r.exemption(row)
	switch {
	case exemption != "":
		return keep(exemption)
	case action == gallery.RetentionKeep:
		d := r.waitingFor(wanted, class.all, row)
		d.Reason = fmt.Sprintf("blocked: %s, but newer versions are incomplete in %s", wantedReason, printable.List(d.WaitsFor))
		return d
	case arrivesIn != "":
		d := keep("blocked: may become latest in " + string(arrivesIn))
		d.Blocked = action
		d.WaitsFor = []gallery.RegionName{arrivesIn}
		d.Since = row.Updated
		return d
	case action == gallery.RetentionShrink && !r.healthyAtHome(row):
		return keep("no healthy replica in its home region")
	}
	return RetentionDecision{Action: action, Reason: reason}
}

// rule applies the policy's numbers and age to a version, given the highest versions that count.
func (r *Retention) rule(row *gallery.ImageVersion, newest []*gallery.ImageVersion) (gallery.RetentionAction, string) {
	p := r.policy
	among := ""
	if r.classOf(row) == classExcluded {
		among = " excluded from latest"
	}
	beyond := func(n int) bool {
		return n > 0 && len(newest) >= n && row.Ref.Version.Compare(newest[n-1].Ref.Version) < 0
	}
	expired := ""
	switch {
	case p.Keep > 0 && !beyond(p.Keep):
		return gallery.RetentionKeep, fmt.Sprintf("among the newest %d%s", p.Keep, among)
	case beyond(p.MaxVersions):
		expired = fmt.Sprintf("beyond the maximum of %d versions%s", p.MaxVersions, among)
	case p.MaxAge > 0 && r.now.Sub(arrival(row)) > p.MaxAge:
		expired = "older than the maximum age"
	}

	kept := "within the policy"
	if expired != "" {
		kept = r.keptAsRelease(row)
		if kept == "" {
			return gallery.RetentionDelete, expired
		}
	}
	if p.Keep > 0 && (len(row.Publishing.TargetRegions) > 1 || r.needs.joining != "") {
		return gallery.RetentionShrink, fmt.Sprintf("not among the newest %d%s", p.Keep, among)
	}
	return gallery.RetentionKeep, kept
}

// waitingFor returns a decision to keep row until the versions above it in newest are complete.
func (r *Retention) waitingFor(blocked gallery.RetentionAction, newest []*gallery.ImageVersion,
	row *gallery.ImageVersion) RetentionDecision {
	d := RetentionDecision{Action: gallery.RetentionKeep, Blocked: blocked}
	for _, newer := range newest {
		if newer.Ref.Version.Compare(row.Ref.Version) <= 0 {
			break
		}
		for _, region := range r.lacking(newer) {
			if !slices.Contains(d.WaitsFor, region) {
				d.WaitsFor = append(d.WaitsFor, region)
			}
			if d.Since.IsZero() || newer.Updated.Before(d.Since) {
				d.Since = newer.Updated
			}
		}
	}
	slices.Sort(d.WaitsFor)
	return d
}

// exemption returns why retention must not change a version, or "". If the only reason is that the version will become
// latest in a region once it is replicated there, it returns that region as arrivesIn instead.
func (r *Retention) exemption(row *gallery.ImageVersion) (reason string, arrivesIn gallery.RegionName) {
	end := row.Publishing.EndOfLife
	switch {
	case len(r.view.BlockingLocks(row.Scope(), true)) > 0:
		return "locked", ""
	case row.Safety.BlockDeletionBeforeEndOfLife && (end.IsZero() || r.now.Before(end)):
		return "protected until its end of life", ""
	case r.needs.onChannel(row) != "":
		return r.needs.onChannel(row), ""
	case r.policy.KeepUsed > 0 && r.now.Sub(r.view.Downloads(row.Ref).Last) <= r.policy.KeepUsed:
		return "downloaded on " + r.view.Downloads(row.Ref).Last.UTC().Format(time.DateOnly), ""
	case (r.sparesUse || r.policy.KeepUsed > 0) && r.currentOnHost(row):
		return "current on a host", ""
	case r.sparesUse && r.now.Sub(r.view.Downloads(row.Ref).Served) <= gallery.MinRetentionAge:
		return "served over NBD within the last hour", ""
	case row.Importing():
		return "being imported", ""
	case row.ImportFailed():
		return "", ""
	}

	return r.needs.asLatest(row)
}

func (r *Retention) healthyAtHome(row *gallery.ImageVersion) bool {
	_, targeted := row.Publishing.Target(row.Location)
	return targeted && r.view.completeIn(row, row.Location)
}
