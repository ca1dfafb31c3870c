package dryrun

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/hostview"
	"loggia/node/service"
)

func (r *report) version(old, now *gallery.ImageVersion) {
	switch {
	case now == nil:
		if kept := r.After.DeletedVersion(old.Ref); kept != nil {
			r.effect("Version %s will be deleted in all regions, and can be restored until %s.", old.Ref, date(kept.Expires))
		} else {
			r.effect("Version %s will be permanently deleted in all regions.", old.Ref)
		}
		r.holders(old.Ref, "They keep their copies")
		return
	case old == nil && r.Before.DeletedVersion(now.Ref) != nil:
		r.effect("Version %s will be restored in %s.", now.Ref, placement(now))
	case old == nil, !old.Created.Equal(now.Created):
		if old != nil {
			r.effect("The failed import of %s will be discarded.", old.Ref)
		}
		r.newVersion(now)
		old = nil
	default:
		r.changedVersion(old, now)
	}
	for _, w := range service.PlacementWarnings(r.After, now, old) {
		r.warn("Region %s", w.Message) // each starts with a region's name
	}
	r.retentionOf(now)
}

// replicasIn counts the replicas that a version requests in a region.
func replicasIn(row *gallery.ImageVersion, region gallery.RegionName) (n int) {
	for _, set := range row.Publishing.ReplicaSets() {
		if set.Region == region {
			n += set.ReplicaCount
		}
	}
	return n
}

func regionsOf(row *gallery.ImageVersion) (regions []gallery.RegionName) {
	for _, t := range row.Publishing.TargetRegions {
		regions = append(regions, t.Region)
	}
	return regions
}

func placement(row *gallery.ImageVersion) string {
	var places []string
	for _, region := range regionsOf(row) {
		n := replicasIn(row, region)
		places = append(places, string(region)+choose(n > 1, fmt.Sprintf(" (%d replicas)", n), ""))
	}
	return join(places)
}

func (r *report) newVersion(row *gallery.ImageVersion) {
	r.effect("Version %s will be published%s in %s.", row.Ref, choose(row.Encrypted(), ", encrypted,", ""), placement(row))
	if row.Publishing.ExcludedEverywhere() {
		r.effect("It will be excluded from latest.")
	}
	settings{r, "version " + row.Ref.String()}.pairs("tag", nil, row.Tags)
	previous := r.Before.PredecessorsOf(row.Ref).Regions
	if previous == nil || !r.may(previous.Scope(), readVersions(row.Ref.ImageRef)) {
		return
	}
	if missing := missingFrom(regionsOf(row), regionsOf(previous)); len(missing) > 0 {
		r.warn("Unlike %s, it will not be in %s", previous.Ref.Version, join(missing))
	}
	if previous.Encrypted() && !row.Encrypted() {
		r.warn("Unlike %s, it will not be encrypted", previous.Ref.Version)
	}
	if len(previous.Disks) > len(row.Disks)+len(row.Imports) && row.App == nil {
		r.warn("Version %s has %s, which this one will lack unless its file is an OVA",
			previous.Ref.Version, printable.Count(len(previous.Disks)-1, "data disk"))
	}
}

func (r *report) changedVersion(old, now *gallery.ImageVersion) {
	s := settings{r, "version " + now.Ref.String()}
	effects := len(r.out.Effects)
	var excluded, included []gallery.RegionName
	for _, region := range regionsOf(now) {
		switch before, after := replicasIn(old, region), replicasIn(now, region); {
		case before == 0:
			r.effect("Version %s will be replicated to %s (%s).", now.Ref, region, printable.Count(after, "replica"))
			continue
		case before != after:
			r.effect("Version %s will have %s in %s instead of %d.", now.Ref, printable.Count(after, "replica"), region, before)
		}
		switch before, after := old.Publishing.ExcludedFromLatest(region), now.Publishing.ExcludedFromLatest(region); {
		case after && !before:
			excluded = append(excluded, region)
		case before && !after:
			included = append(included, region)
		}
	}
	if removed := missingFrom(regionsOf(now), regionsOf(old)); len(removed) > 0 {
		r.effect("The replicas of version %s in %s will be deleted.", now.Ref, join(removed))
	}
	if len(excluded) > 0 {
		r.effect("Version %s will be excluded from latest in %s.", now.Ref, join(excluded))
	}
	if len(included) > 0 {
		r.effect("Version %s will no longer be excluded from latest in %s.", now.Ref, join(included))
	}
	s.text("end of life", date(old.Publishing.EndOfLife), date(now.Publishing.EndOfLife))
	s.text("replication priority", string(old.Publishing.Priority), string(now.Publishing.Priority))
	s.flag(old.Safety.BlockDeletionBeforeEndOfLife, now.Safety.BlockDeletionBeforeEndOfLife,
		"%s will be protected from deletion until its end of life.", "%s will no longer be protected from deletion.")
	s.pairs("tag", old.Tags, now.Tags)
	unchanged := *now
	unchanged.ETag, unchanged.Operation = old.ETag, old.Operation
	unchanged.Updated, unchanged.UpdatedBy = old.Updated, old.UpdatedBy
	s.rest(effects, !sameRow(old, &unchanged))
}

// retentionOf warns if the retention policy would undo the write of a version.
func (r *report) retentionOf(now *gallery.ImageVersion) {
	image := r.After.Image(now.Ref.ImageRef)
	if image.Retention == (gallery.RetentionPolicy{}) || !r.may(now.Scope(), readVersions(image.Ref)) {
		return
	}
	action, reason := r.After.Retention(image.Ref, image.Retention, time.Now()).Decide(now)
	switch action {
	case gallery.RetentionDelete:
		r.warn("The retention policy of %s will delete %s (%s)", image.Ref, now.Ref.Version, reason)
	case gallery.RetentionShrink:
		r.warn("The retention policy of %s will keep %s only in its home region (%s)", image.Ref, now.Ref.Version, reason)
	}
}

// holders warns of the hosts that hold a version. consequence is a sentence about them.
func (r *report) holders(ref gallery.VersionRef, consequence string) {
	if !r.may(r.versionScope(ref), readVersions(ref.ImageRef)) {
		return
	}
	if h := hostview.New(r.Before).Holders(ref.ImageRef, &ref.Version); h.Hosts > 0 {
		r.warn("%s %s %s (current on %d, offline: %d). %s",
			printable.Count(h.Hosts, "host"), choose(h.Hosts == 1, "holds", "hold"), ref, h.Current, h.Offline, consequence)
	}
}

func (r *report) deletedVersion(old, now *gallery.DeletedVersion) {
	if now != nil || r.After.Version(old.Version.Ref) != nil {
		return
	}
	ref := old.Version.Ref
	if r.namesDeleted("soft-deleted version", old.Version.Scope(), readVersions(ref.ImageRef),
		definitionType(ref.ImageRef)+"/versions/purge/action") {
		r.effect("The soft-deleted version %s will be purged, and can no longer be restored.", ref)
	}
}

func (r *report) moderation(old, now *gallery.Moderation) {
	ref := cmp.Or(now, old).Version
	if submitted[*command.ReportFile](r) != nil { // a consumer must not learn the gallery's own name
		r.effect("Your report about version %s will go to the cluster's operators.", ref.Version)
		return
	}
	before, after := r.Before.Revocation(ref), r.After.Revocation(ref)
	switch {
	case r.After.Version(ref) == nil:
	case after != nil && before == nil:
		r.effect("Version %s will be revoked: every read fails with the reason %q. Its replicas stay.", ref, after.Reason)
		r.holders(ref, "Agents withdraw it when they next reach the cluster")
	case after != nil && after.Reason != before.Reason:
		r.effect("The reason for the revocation of version %s will be %q.", ref, after.Reason)
	case after == nil && before != nil:
		r.effect("Version %s will be readable again.", ref)
	}
}

func (r *report) signature(old, now *gallery.Signature) {
	if now == nil && r.After.Version(old.Version) != nil { // otherwise it goes with its version
		r.effect("The signature %.12s of version %s will be removed.", old.ID, old.Version)
	}
}

func (r *report) downloadURLs() {
	ended := 0
	for _, c := range state.Changes[gallery.DownloadURL](r.Diff) {
		switch {
		case c.Old == nil: // the gallery may be a shared one, whose own name the caller must not learn
			r.effect("A URL will be created with which anyone can download version %s for %s.",
				c.New.Version.Version, period(c.New.Expires.Sub(c.New.Created)))
		case c.New == nil && c.Old.Expires.After(time.Now()) &&
			r.may(r.versionScope(c.Old.Version), definitionType(c.Old.Version.ImageRef)+"/versions/write"):
			ended++
		}
	}
	if ended > 0 {
		r.effect("%s will stop working.", printable.Count(ended, "download URL"))
	}
}

// transfers describes a pause or a resume.
func (r *report) transfers() {
	var paused, resumed, blocked []gallery.RegionName
	for _, c := range state.Changes[gallery.Replica](r.Diff) {
		switch {
		case c.Old == nil || c.New == nil:
		case c.Old.Paused == nil && c.New.Paused != nil:
			paused = append(paused, c.New.Key.Region)
		case c.Old.Paused != nil && c.New.Paused == nil:
			resumed = append(resumed, c.New.Key.Region)
			if r.After.PauseOf(c.New) != nil {
				blocked = append(blocked, c.New.Key.Region)
			}
		}
	}
	distinct := func(regions []gallery.RegionName) []gallery.RegionName {
		return slices.Compact(slices.Sorted(slices.Values(regions)))
	}
	if c := submitted[*command.TransferPause](r); c != nil && len(paused) > 0 {
		r.effect("The replication of %s to %s will be paused. What has arrived is kept.", c.Version, join(distinct(paused)))
	}
	if c := submitted[*command.TransferResume](r); c != nil && len(resumed) > 0 {
		r.effect("The replication of %s to %s will be resumed.", c.Version, join(distinct(resumed)))
		for _, region := range distinct(blocked) {
			r.warn("Region %s is paused, and receives nothing until an operator runs loggia resume --region %[1]s", region)
		}
	}
}

func (r *report) limit(old, now *gallery.Limit) {
	key := cmp.Or(now, old).Key
	end := func(direction string, region gallery.RegionName, id gallery.NodeID) string {
		if node := r.Before.Node(id); node != nil {
			return direction + "node " + printable.Node(node.Address, node.Region)
		}
		return choose(region == "", "", direction+string(region))
	}
	traffic := "replication" + end(" from ", key.From, key.FromNode) + end(" to ", key.To, key.ToNode)
	if now == nil {
		r.effect("The limit on %s will be removed.", traffic)
		return
	}
	if old != nil && old.Rate == now.Rate {
		return
	}
	r.effect("The limit on %s will be %s.", traffic, now.Rate)
	if old != nil {
		known := r.may(gallery.RootScope, "Loggia.Cluster/limits/read")
		r.effect("It replaces the present limit%s.", choose(known, " of "+old.Rate.String(), ""))
	}
}
