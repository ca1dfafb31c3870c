package dryrun

import (
	"cmp"
	"fmt"
	"slices"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/hostview"
)

// knowsChannel reports whether the caller may read or change a channel.
func (r *report) knowsChannel(image gallery.ImageRef, name gallery.ChannelName) bool {
	typ := definitionType(image)
	return r.may(gallery.ChannelScope(r.definitionScope(image), name), readVersions(image), typ+"/channels/write", typ+"/channels/delete")
}

func (r *report) channel(old, now *gallery.Channel) {
	switch {
	case now == nil && r.knowsChannel(old.Image, old.Name):
		r.effect("Channel %s will be deleted with its history. Pulls by that name will fail, and its versions stay.", old)
		r.followers(old)
		return
	case now == nil:
		r.hidden["channel"]++
		return
	case old == nil:
		r.effect("Channel %s will be created.", now)
		old = &gallery.Channel{}
	}
	s := settings{r, "channel " + now.String()}
	s.text("required channel", string(old.RequiredChannel), string(now.RequiredChannel))
	if old.RequiredKey != now.RequiredKey {
		r.effect("Channel %s will %s.", now,
			choose(now.RequiredKey == "", "no longer require a signature", "take only versions that the key has signed"))
	}
	if set := submitted[*command.ChannelSet](r); set != nil && set.Version != nil &&
		r.may(r.versionScope(gallery.VersionRef{ImageRef: set.Image, Version: *set.Version}), readVersions(set.Image)) {
		if text := hostview.New(r.Before).Holders(set.Image, set.Version).Warning; text != "" {
			r.warn("%s", text)
		}
	}
}

// followers warns of the hosts that follow a deleted channel.
func (r *report) followers(c *gallery.Channel) {
	hosts := 0
	for f := range r.Before.Followers(c.Image) {
		if followed, ok := r.Before.ResolveFollow(f.Status.Host.Subscription, f.Report.Follow); ok && followed.Selector.Channel == c.Name {
			hosts++
		}
	}
	if hosts > 0 && r.may(r.definitionScope(c.Image), readVersions(c.Image)) {
		r.warn("%s %s the channel, and will get no more updates", printable.Count(hosts, "host"), choose(hosts == 1, "follows", "follow"))
	}
}

// aliases describes how latest and the channels of each affected definition will resolve.
func (r *report) aliases() {
	var images []gallery.ImageRef
	readable := map[gallery.ImageRef]bool{} // the caller may read a changed version, and so its aliases and their fallbacks
	note := func(image gallery.ImageRef, version *gallery.VersionRef) {
		row := r.Before.Image(image)
		if row == nil {
			return
		}
		if !slices.Contains(images, row.Ref) {
			images = append(images, row.Ref)
		}
		scope := row.Scope()
		if version != nil {
			scope = r.versionScope(*version)
		}
		readable[row.Ref] = readable[row.Ref] || r.may(scope, readVersions(image))
	}
	for _, c := range state.Changes[gallery.ImageVersion](r.Diff) {
		note(c.Row().Ref.ImageRef, &c.Row().Ref)
	}
	for _, c := range state.Changes[gallery.Moderation](r.Diff) {
		note(c.Row().Version.ImageRef, &c.Row().Version)
	}
	for _, c := range state.Changes[gallery.Channel](r.Diff) {
		note(c.Row().Image, nil)
	}
	for _, c := range state.Changes[gallery.Rollout](r.Diff) {
		note(c.Row().Image, nil)
	}
	for _, image := range images {
		if readable[image] {
			r.latest(image)
		}
		for _, c := range r.After.Channels(image) {
			if readable[image] || r.knowsChannel(image, c.Name) {
				r.positions(cmp.Or(r.Before.Channel(image, c.Name), &gallery.Channel{Image: image}), c)
			}
		}
	}
}

// move is a change between two version numbers, either of which may be empty.
type move struct{ from, to string }

func number(row *gallery.ImageVersion) string {
	if row == nil {
		return ""
	}
	return row.Ref.Version.String()
}

func (r *report) latest(image gallery.ImageRef) {
	var moves groups[move]
	for _, region := range r.After.Regions() {
		before, _ := r.Before.Resolve(image, gallery.Selector{}, region.Name, state.Owner) // nil if there is none
		after, _ := r.After.Resolve(image, gallery.Selector{}, region.Name, state.Owner)
		if m := (move{number(before), number(after)}); m.from != m.to {
			moves.add(m, string(region.Name))
			r.checkFallback("latest", before, after)
		}
	}
	r.moves(image, gallery.Selector{}, &moves)
}

// moves describes where an alias will resolve to another version.
func (r *report) moves(image gallery.ImageRef, alias gallery.Selector, moves *groups[move]) {
	name := choose(alias.Channel == "", "latest of "+image.String(), fmt.Sprintf("channel %s/%s", image, alias))
	lost := gallery.Alias{Selector: alias}
	for m, regions := range moves.all {
		switch {
		case m.to == "":
			for _, region := range regions {
				lost.Regions = append(lost.Regions, gallery.RegionName(region))
			}
		case m.from == "":
			r.effect("In %s, %s will be %s.", join(regions), name, m.to)
		default:
			r.effect("In %s, %s will move from %s to %s.", join(regions), name, m.from, m.to)
		}
	}
	if len(lost.Regions) > 0 {
		r.out.LostAliases = append(r.out.LostAliases, resource.Warnings([]gallery.Alias{lost})...)
		r.warn("This change leaves %s without %s, so pulls of %s/%s will fail there", join(lost.Regions),
			choose(alias.Channel == "", "a latest version", "a version on channel "+alias.String()), image, alias)
	}
}

// checkFallback warns if a deletion or revocation moves an alias to a version that no rollout has proven.
func (r *report) checkFallback(alias string, before, after *gallery.ImageVersion) {
	if before != nil && after != nil && r.withdrawn(before) && r.After.VersionUnproven(after.Ref) {
		r.warn("%s falls back to %s, whose rollout is unfinished or has failed; release another version, or revoke that one too",
			alias, number(after))
	}
}

func (r *report) withdrawn(row *gallery.ImageVersion) bool {
	return r.After.Version(row.Ref) == nil || r.After.Revocation(row.Ref) != nil
}

// positions compares what a channel serves, waits for and would roll back to in each region.
func (r *report) positions(old, now *gallery.Channel) {
	type wait struct {
		version, serves string
		targeted        bool
	}
	var moves, rollbacks groups[move]
	var waits groups[wait]
	var canceled groups[string]
	var dropped groups[move] // from a revoked version, to the one that the channel goes on serving
	for _, region := range r.After.Regions() {
		if r.After.WitnessRegion(region.Name) {
			continue
		}
		name := string(region.Name)
		before, after := r.Before.ChannelPosition(old, region.Name, state.Owner), r.After.ChannelPosition(now, region.Name, state.Owner)
		if m := (move{number(before.Current), number(after.Current)}); m.from != m.to {
			moves.add(m, name)
			r.checkFallback(string(now.Name), before.Current, after.Current)
		} else if lost := before.Previous; lost != nil && number(lost) != number(after.Previous) {
			rollbacks.add(move{number(lost), number(after.Previous)}, name)
		}
		if revoked := r.revokedRollback(old, now, region.Name); revoked != "" && number(before.Current) == number(after.Current) {
			dropped.add(move{revoked, number(after.Current)}, name)
		}
		switch {
		case number(before.Target) == number(after.Target):
		case after.Target != after.Current:
			_, targeted := after.Target.Publishing.Target(region.Name)
			waits.add(wait{number(after.Target), number(after.Current), targeted}, name)
		case before.Target != before.Current && number(before.Target) != number(after.Current):
			canceled.add(number(before.Target), name)
		}
	}

	r.moves(now.Image, gallery.Selector{Channel: now.Name}, &moves)
	for w, regions := range waits.all {
		meanwhile := choose(w.serves == "", "has no version", "stays on "+w.serves)
		if w.targeted {
			r.effect("In %s, channel %s will move to %s once that has arrived. Until then it %s.", join(regions), now, w.version, meanwhile)
		} else {
			r.effect("In %s, channel %s will wait for %s.", join(regions), now, w.version)
			r.warn("Version %s is not replicated to %s, where the channel %s", w.version, join(regions), meanwhile)
		}
	}
	for version, regions := range canceled.all {
		r.effect("In %s, the pending move of channel %s to %s will be canceled.", join(regions), now, version)
	}
	for m, regions := range dropped.all {
		r.effect("In %s, the revoked %s will be taken off channel %s, which %s.", join(regions), m.from, now,
			choose(m.to == "", "has no version", "stays on "+m.to))
	}
	for m, regions := range rollbacks.all {
		r.warn("In %s, channel %s can then no longer roll back to %s%s. A rollback would %s", join(regions), now, m.from,
			choose(r.softDeleted(now.Image, m.from), ", even after a restore", ""), choose(m.to == "", "fail", "go to "+m.to))
	}
}

// revokedRollback returns the revoked version that a rollback takes off a channel in a region, or "".
func (r *report) revokedRollback(old, now *gallery.Channel, region gallery.RegionName) string {
	before := old.Stack(region)
	if submitted[*command.ChannelRollback](r) == nil || len(now.Stack(region)) >= len(before) ||
		r.Before.Revocation(gallery.VersionRef{ImageRef: old.Image, Version: before[0].Version}) == nil {
		return ""
	}
	return before[0].Version.String()
}

func (r *report) softDeleted(image gallery.ImageRef, version string) bool {
	parsed, err := gallery.ParseVersion(version)
	return err == nil && r.After.DeletedVersion(gallery.VersionRef{ImageRef: image, Version: parsed}) != nil
}

func (r *report) rollout(old, now *gallery.Rollout) {
	row := cmp.Or(now, old)
	if !r.knowsChannel(row.Image, row.Channel) && !r.may(r.versionScope(gallery.VersionRef{ImageRef: row.Image, Version: row.Version}),
		readVersions(row.Image)) {
		return
	}
	if old.Active() && (now == nil || now.ID != old.ID || now.State == gallery.RolloutAborted) {
		r.effect("The rollout of %s on %s will be aborted.", old.Version, old)
		if now != nil && now.ID == old.ID {
			r.effect("The hosts that it has reached will return to the channel's version.")
		}
		if now != nil && now.Cause == gallery.RolloutByRollback {
			r.effect("The rollback does nothing else: the channel itself will not move.")
		}
	}
	if now == nil || now.State == gallery.RolloutAborted {
		return
	}
	name := fmt.Sprintf("rollout of %s on %s", now.Version, now)
	started := 0
	switch {
	case old == nil || old.ID != now.ID:
		r.effect("A %s will start.", name)
		r.plan(now)
	case !old.Active():
		return
	case now.State == gallery.RolloutPaused && old.State != now.State:
		r.effect("The %s will be paused. The hosts that it has reached keep the version.", name)
		return
	default:
		started = len(old.Waves)
		if old.State != now.State && now.State == gallery.RolloutRunning {
			r.effect("The %s will continue, and stop if %s.", name, failures(now.Plan.MaxFailed))
		} else if old.Plan.MaxFailed != now.Plan.MaxFailed {
			r.effect("The %s will stop if %s.", name, failures(now.Plan.MaxFailed))
		}
		if len(now.Waves) == started && now.Active() {
			return
		}
	}
	if now.State == gallery.RolloutCompleted {
		r.effect("The %s will be complete, and all hosts of the channel get the version.", name)
		return
	}
	r.waves(now, started)
}

// failures says when a rollout with a limit of failed hosts stops.
func failures(limit int) string {
	return choose(limit == 0, "a host fails", "more than "+printable.Count(limit, "host")+choose(limit == 1, " fails", " fail"))
}

func (r *report) plan(row *gallery.Rollout) {
	r.effect("It will %s if %s.", choose(row.Plan.AbortOnFailure, "abort", "halt"), failures(row.Plan.MaxFailed))
	if row.Plan.Soak > 0 {
		r.effect("Each wave will run the version for %s before the next step.", period(row.Plan.Soak))
	}
	if planned, err := machine.PlanRollout(r.Before, submitted[*command.RolloutStart](r)); err == nil {
		for _, text := range hostview.New(r.Before).PlanWarnings(planned) {
			r.warn("%s", text)
		}
	}
}

// waves lists the waves from the given index. Whoever may steer a rollout may learn the names of its hosts.
func (r *report) waves(row *gallery.Rollout, from int) {
	described := hostview.New(r.After).DescribeRollout(row)
	for i, w := range described.Waves[from:] {
		wave := fmt.Sprintf("Wave %d (%s)", from+i+1, w.Selects)
		switch {
		case w.Hosts > 0:
		case w.State == v1.WaveSkipped:
			r.effect("%s has no hosts, and will be skipped.", wave)
			continue
		case w.State == v1.WavePending:
			r.effect("%s has no hosts at present.", wave)
			continue
		default:
			r.effect("%s has no hosts, so the rollout will wait for one.", wave)
			continue
		}
		hosts := printable.Count(w.Hosts, "host")
		if len(w.Names) > 0 {
			hosts += choose(len(w.Names) < w.Hosts, ", among them ", ": ") + join(w.Names)
		}
		r.effect("%s will %s update %s.", wave, choose(w.State == v1.WavePending, "later", "now"), hosts)
	}
	if n := described.Offline + described.Pinned; n > 0 {
		r.effect("%s will be in no wave (offline: %d, pinned: %d).", printable.Count(n, "host"), described.Offline, described.Pinned)
	}
}
