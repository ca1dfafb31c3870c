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
	"loggia/node/health"
)

// retentionGrace is how long retention may wait for replication to a reachable region before that is a problem.
const retentionGrace = time.Hour

// retentionCheck finds the policies that cannot do their work. It asks no node, and goes by the list of members instead.
type retentionCheck struct {
	view     *state.View
	now      time.Time
	offline  []gallery.RegionName // these have a node that is missing
	servedIn func(*gallery.ImageVersion) []gallery.RegionName
}

func newRetentionCheck(v *state.View, now time.Time, members []v1.Member) retentionCheck {
	c := retentionCheck{view: v, now: now}
	for _, m := range members {
		if region := gallery.RegionName(m.Region); m.Missing() && !slices.Contains(c.offline, region) {
			c.offline = append(c.offline, region)
		}
	}
	c.servedIn = v.ServedIn(c.offline)
	return c
}

// blocked says why a definition keeps more versions than its retention policy allows, or returns "". It also returns
// the regions for which retention waits. If held is set, a hold on expiry counts as a reason too.
func (c retentionCheck) blocked(image *gallery.Image, held bool) (why string, regions []gallery.RegionName) {
	if image.Retention == (gallery.RetentionPolicy{}) {
		return "", nil
	}

	var incomplete, unreported []gallery.RegionName
	var waiting, due int
	isOffline := func(region gallery.RegionName) bool { return slices.Contains(c.offline, region) }
	retention := c.view.Retention(image.Ref, image.Retention, c.now)
	for _, row := range c.view.Versions(image.Ref) {
		switch d := retention.Evaluate(row); {
		case d.Blocked != "" && (c.now.Sub(d.Since) > retentionGrace || slices.ContainsFunc(d.WaitsFor, isOffline)):
			waiting = waiting + 1
			incomplete = append(incomplete, d.WaitsFor...)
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
		return "", nil
	}
	why = fmt.Sprintf("retention is blocked for %s: %s", printable.Count(waiting+due, "version"), strings.Join(causes, "; "))
	return why, slices.Concat(incomplete, unreported)
}

func listRegions(regions []gallery.RegionName) string {
	return printable.List(slices.Compact(slices.Sorted(slices.Values(regions))))
}

// retentionProblems reports the blocked policies. expiryProblems reports a hold once for all of them.
func retentionProblems(v *state.View, now time.Time, members []v1.Member) (out []v1.Problem) {
	check := newRetentionCheck(v, now, members)
	for _, g := range v.Galleries("") {
		for _, image := range v.Artifacts(g.Ref) {
			detail, regions := check.blocked(image, false)
			if detail == "" {
				continue
			}
			name := image.Ref.String()
			sub := image.Ref.Subscription
			advice := health.RetentionBlocked.Remedy + " To list the versions, run: loggia retention show " + name
			out = append(out, health.RetentionBlocked.New(v1.Problem{
				Subject:      name,
				Subscription: string(sub),
				Resource:     name,
				Node:         unreachableIn(members, regions...),
				Detail:       detail,
				Advice:       advice + subscriptionFlag(v, sub),
			}))
		}
	}
	return out
}

// RetentionBlocked says why a definition keeps more than its policy allows, or returns "".
func (b *Board) RetentionBlocked(ctx context.Context, v *state.View, image *gallery.Image) (string, error) {
	if image.Retention == (gallery.RetentionPolicy{}) {
		return "", nil
	}
	members, err := b.o.Metadata.Members(ctx)
	why, _ := newRetentionCheck(v, b.o.Clock.Now(), members).blocked(image, v.ExpiryHold() != nil)
	return why, err
}
