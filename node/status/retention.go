package status

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
)

const (
	// retentionGrace is how long retention may wait for replication to a reachable region before that is a problem.
	retentionGrace = time.Hour
	// maxRetentionProblems limits the definitions that are named, so that one offline region cannot flood the status.
	maxRetentionProblems = 5
)

// retentionCheck finds the policies that cannot do their work. It asks no node, and goes by gossip instead.
type retentionCheck struct {
	view     *state.View
	now      time.Time
	offline  []gallery.RegionName // these have a node that is not alive
	servedIn func(*gallery.ImageVersion) []gallery.RegionName
}

func newRetentionCheck(v *state.View, now time.Time, members []v1.Member) retentionCheck {
	c := retentionCheck{view: v, now: now}
	for _, m := range members {
		if region := gallery.RegionName(m.Region); m.Alive != "alive" && !slices.Contains(c.offline, region) {
			c.offline = append(c.offline, region)
		}
	}
	c.servedIn = state.ServedIn(v, c.offline)
	return c
}

// blocked says why a definition keeps more than its policy allows, or returns "". held includes a hold on expiry.
func (c retentionCheck) blocked(image *gallery.Image, held bool) string {
	if image.Retention == (gallery.RetentionPolicy{}) {
		return ""
	}
	var incomplete, unreported []gallery.RegionName
	var waiting, due int
	isOffline := func(region gallery.RegionName) bool { return slices.Contains(c.offline, region) }
	retention := c.view.Retention(image.Ref, image.Retention, c.now)
	for _, row := range c.view.Versions(image.Ref) {
		switch d := retention.Evaluate(row); {
		case d.Blocked != "" && (c.now.Sub(d.Since) > retentionGrace || slices.ContainsFunc(d.WaitsFor, isOffline)):
			waiting, incomplete = waiting+1, append(incomplete, d.WaitsFor...)
		case d.Action == gallery.RetentionKeep:
		case image.Retention.KeepUsed > 0 && len(c.servedIn(row)) > 0:
			waiting, unreported = waiting+1, append(unreported, c.servedIn(row)...)
		case held:
			due++
		}
	}
	var causes []string
	if len(incomplete) > 0 {
		causes = append(causes, "versions are incomplete in "+listRegions(incomplete))
	}
	if len(unreported) > 0 {
		causes = append(causes, "a node in "+listRegions(unreported)+" has not reported its downloads")
	}
	if due > 0 {
		causes = append(causes, "expiry is held")
	}
	if len(causes) == 0 {
		return ""
	}
	versions := fmt.Sprint(waiting+due, " versions")
	if waiting+due == 1 {
		versions = "1 version"
	}
	return fmt.Sprintf("retention is blocked for %s: %s", versions, strings.Join(causes, "; "))
}

func listRegions(regions []gallery.RegionName) string {
	return printable.List(slices.Compact(slices.Sorted(slices.Values(regions))))
}

// retentionProblems reports the blocked policies. expiryProblems reports a hold once for all of them.
func retentionProblems(v *state.View, now time.Time, members []v1.Member) (out []v1.Problem) {
	const advice = "Bring the region back and let it catch up, or remove its lost nodes and take it off the versions."
	check, unnamed := newRetentionCheck(v, now, members), 0
	for _, g := range v.Galleries("") {
		for _, image := range v.Artifacts(g.Ref) {
			switch detail := check.blocked(image, false); {
			case detail == "":
			case len(out) == maxRetentionProblems:
				unnamed++
			default:
				command := "loggia retention show " + image.Ref.String()
				if image.Ref.Subscription != v.Cluster().Subscription {
					command += " --subscription " + string(image.Ref.Subscription)
				}
				out = append(out, v1.Problem{Severity: v1.SeverityWarning, Check: "retention", Subject: image.Ref.String(),
					Detail: detail, Advice: advice + " To list the versions, run: " + command})
			}
		}
	}
	if unnamed > 0 {
		out = append(out, v1.Problem{Severity: v1.SeverityWarning, Check: "retention", Subject: "cluster",
			Detail: fmt.Sprintf("retention is blocked for %d more definitions", unnamed), Advice: advice})
	}
	return out
}

// RetentionBlocked says why a definition keeps more than its policy allows, or returns "".
func (b *Board) RetentionBlocked(ctx context.Context, v *state.View, image *gallery.Image) (string, error) {
	if image.Retention == (gallery.RetentionPolicy{}) {
		return "", nil
	}
	members, err := b.o.Metadata.Members(ctx)
	return newRetentionCheck(v, b.o.Clock.Now(), members).blocked(image, v.ExpiryHold() != nil), err
}
