package state

import (
	"slices"
	"time"

	"loggia/gallery"
)

// VersionNeed says whether a region should get a version.
type VersionNeed struct {
	Version gallery.Version
	// Rank is the position among the newest versions, as retention counts them, from 1. It is 0 for a version that all its
	// regions exclude from latest, unless the definition has no other. One that latest skips takes no other's position.
	Rank         int
	Needed       string            // why latest, a channel, a rollout or a pin needs it, or ""
	RollbackFrom []gallery.Version // the versions from which a channel of the region would roll back to it
	Removed      string            // why retention would take it from the region again, or ""
}

// VersionNeeds evaluates the versions of a definition, highest first, as if a region had them all.
func (v *View) VersionNeeds(image *gallery.Image, region gallery.RegionName, now time.Time) []VersionNeed {
	r := v.Retention(image.Ref, image.Retention, now)
	r.needs.joining = region
	rollbacks := map[gallery.Version][]gallery.Version{}
	for _, c := range v.Channels(image.Ref) {
		if from, to := r.needs.rollback(c, region); to != nil {
			rollbacks[to.Ref.Version] = append(rollbacks[to.Ref.Version], from.Ref.Version)
		}
	}

	rows := v.Versions(image.Ref)
	hasRelease := slices.ContainsFunc(rows, func(row *gallery.ImageVersion) bool { return r.countsFor(classDrained, row) })
	var above [classCount]int
	out := make([]VersionNeed, 0, len(rows))
	for _, row := range slices.Backward(rows) {
		need := VersionNeed{
			Version:      row.Ref.Version,
			Needed:       r.needs.onChannel(row),
			RollbackFrom: rollbacks[row.Ref.Version],
			Removed:      r.removal(row, region),
		}
		if need.Needed == "" && v.Revocation(row.Ref) == nil {
			need.Needed, _ = r.needs.asLatest(row)
		}
		if class := r.classOf(row); class != classExcluded || !hasRelease {
			need.Rank = above[class] + 1
		}
		for class := range classCount {
			if r.countsFor(class, row) && !v.SkippedByLatest(row.Ref) {
				above[class]++
			}
		}
		out = append(out, need)
	}
	return out
}

// removal returns why the policy takes a version from a region once the newer versions are complete, or "".
func (r *Retention) removal(row *gallery.ImageVersion, region gallery.RegionName) string {
	if r.view.ExpiryHold() != nil {
		return ""
	}
	action, reason := r.rule(row, r.rankingAgainst(row).all)
	if action == gallery.RetentionKeep || action == gallery.RetentionShrink && (region == row.Location || !r.healthyAtHome(row)) {
		return ""
	}
	if exemption, arrivesIn := r.exemption(row); exemption != "" || arrivesIn != "" {
		return ""
	}
	return reason
}
