package status

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/health"
)

// latestProblems reports the definitions that have versions in a region, but no "latest".
func latestProblems(v *state.View, _ time.Time) (out []v1.Problem) {
	for _, g := range v.Galleries("") {
		for _, image := range v.Artifacts(g.Ref) {
			if regions := RegionsWithoutLatest(v, image.Ref); len(regions) > 0 {
				out = append(out, latestProblem(v, image.Ref, regions))
			}
		}
	}
	return out
}

// RegionsWithoutLatest leaves out the regions in which a channel works: their owner releases through channels.
func RegionsWithoutLatest(v *state.View, image gallery.ImageRef) (regions []string) {
	for _, region := range v.RegionsWithoutLatest(image) {
		serves := func(c *gallery.Channel) bool { return v.ChannelPosition(c, region, state.Owner).Current != nil }
		if !slices.ContainsFunc(v.Channels(image), serves) {
			regions = append(regions, string(region))
		}
	}
	return regions
}

// subscriptionFlag returns what a suggested command needs to select a subscription.
func subscriptionFlag(v *state.View, sub gallery.SubscriptionID) string {
	if sub == v.Cluster().Subscription {
		return ""
	}
	return " --subscription " + string(sub)
}

func latestProblem(v *state.View, image gallery.ImageRef, regions []string) v1.Problem {
	scope := subscriptionFlag(v, image.Subscription)
	return health.NoLatest.New(v1.Problem{
		Subject:      image.String(),
		Subscription: string(image.Subscription),
		Resource:     image.String(),
		Detail:       "no latest version in " + strings.Join(regions, ", ") + ": every version there is excluded or revoked",
		Advice:       fmt.Sprintf("Publish a version, or include one again. To list them, run: loggia version list %s%s", image, scope),
	})
}
