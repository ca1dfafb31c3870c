package hostview

import (
	"fmt"
	"slices"
	"strings"

	"loggia/fsm/state"
	"loggia/gallery"
)

// versionWarning says what speaks against releasing a version, or returns "". Every way to release one shows it.
func (f *Fleet) versionWarning(ref gallery.VersionRef, failing int) string {
	var facts []string
	advice := "test it before it reaches more hosts"
	if channel := f.view.RolloutOutcome(ref).FailedOn; channel != "" {
		facts = append(facts, "failed its rollout on "+string(channel))
	}
	if failing > 0 {
		facts = append(facts, fmt.Sprintf("fails on %d of its hosts", failing))
		advice = fmt.Sprintf("see loggia host list %s --state failed", ref.ImageRef)
	}
	if facts == nil {
		return ""
	}
	return fmt.Sprintf("%s %s; %s", ref, strings.Join(facts, " and "), advice)
}

// PlanWarnings lists what is doubtful about a rollout that has not started. DescribeRollout has the lasting warnings.
func (f *Fleet) PlanWarnings(r *gallery.Rollout) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	if text := f.Holders(r.Image, &r.Version).Warning; text != "" {
		warn("%s", text)
	}

	hosts, _ := f.view.RolloutHosts(r)
	online := count(hosts, func(h state.RolloutHost) bool { return h.Status.Online })
	reached := 0
	for i, wave := range r.Plan.Waves {
		added := state.FillWave(r, i, hosts)
		reached += len(added)
		if i == 0 && len(added) > 0 && !slices.ContainsFunc(added, func(h state.RolloutHost) bool { return hasCheck(h, r.String()) }) {
			warn("no host of the first wave reports a check, so a version that does not boot would pass; " +
				"add check: [loggia, boot-test] to their files")
		}

		key, value, byLabel := wave.Label()
		matches := func(h state.RolloutHost) bool {
			label, has := h.Labels[key]
			return has && label == value && h.Status.Online
		}
		if byLabel && !slices.ContainsFunc(hosts, matches) {
			warn("wave %d (%s) matches no online, unpinned host; compare the label with loggia host list %s", i+1, wave, r)
		}
		if share := wave.Percent(); !byLabel && len(added) > 0 && share <= 50 && 2*reached > online && reached > (online*share+99)/100 {
			warn("wave %d (%s) reaches %d of the %d online hosts, because its share includes %d offline; lower it, or use a label",
				i+1, wave, reached, online, len(hosts)-online)
		}
	}

	if n := f.latestFollowers(r); n > 0 {
		warn("%d of the image's hosts follow latest, and get %s without waves; let them follow a channel, "+
			"or exclude the version from latest", n, r.Version)
	}
	return warnings
}

// latestFollowers counts the owner's hosts that get a rollout's version as latest.
func (f *Fleet) latestFollowers(r *gallery.Rollout) int {
	hosts := map[*gallery.HostStatus]bool{}
	latest := r.Image.String() + "/latest"
	version := r.Version.String()
	for h := range f.view.Followers(r.Image) {
		if strings.EqualFold(h.Report.Follow, latest) {
			if e := f.evaluateName(f.view.Host(h.Status.Host), h.Status, h.Report); e.version == version || e.incoming == version {
				hosts[h.Status] = true
			}
		}
	}
	return len(hosts)
}

// lastingWarnings names shared credentials, and the regions whose hosts an abort cannot take off the version.
func (f *Fleet) lastingWarnings(r *gallery.Rollout, hosts []state.RolloutHost) (warnings []string) {
	if n := count(hosts, func(h state.RolloutHost) bool { return h.Status.Agent.Duplicate }); n > 0 && r.Active() {
		warnings = append(warnings, fmt.Sprintf("several machines share the credential of %d of the hosts, and a wave waits for only "+
			"one of them; see loggia host list %s --state duplicate", n, r))
	}
	var stranded []string
	for _, region := range f.view.Regions() {
		served := f.view.ChannelPosition(f.view.Channel(r.Image, r.Channel), region.Name, state.Owner).Current
		if (served == nil || served.Ref.Version == r.Version) &&
			slices.ContainsFunc(hosts, func(h state.RolloutHost) bool { return h.Status.Agent.Region == region.Name }) {
			stranded = append(stranded, string(region.Name))
		}
	}
	if stranded != nil {
		warnings = append(warnings, fmt.Sprintf("the channel has no version to return to in %s, so hosts that have %s keep it after "+
			"an abort; to take it off them, set the channel to another version or revoke it", strings.Join(stranded, ", "), r.Version))
	}
	return warnings
}

func hasCheck(h state.RolloutHost, follow string) bool {
	return slices.ContainsFunc(h.Status.Images, func(i gallery.HostImage) bool {
		return i.Check != "" && i.Check != gallery.HostCheckNone && !i.Retired && strings.EqualFold(i.Follow, follow)
	})
}

func count(hosts []state.RolloutHost, match func(state.RolloutHost) bool) (n int) {
	for _, h := range hosts {
		if match(h) {
			n++
		}
	}
	return n
}
