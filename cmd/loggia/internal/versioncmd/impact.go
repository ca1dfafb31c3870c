package versioncmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/removal"
	"loggia/gallery"
)

const dryRunRemovalHelp = "show what latest and channels would fall back to, count the hosts that hold it, and change nothing"

// dryRunRemoval previews a deletion. Like the deletion, it fails for a version that is on a channel.
func dryRunRemoval(ui *output.Printer, cmd *cobra.Command, cl *client.Client, names [][]string) error {
	for _, n := range names {
		channels, err := cl.Channels(cmd.Context(), n[0], n[1])
		if err != nil && !errors.Is(err, gallery.ErrForbidden) { // the caller's rights may end at the version
			return err
		}
		for _, channel := range channels.Value {
			if slices.ContainsFunc(channel.Regions, func(r v1.ChannelRegion) bool { return r.Version == n[2] || r.Pending == n[2] }) {
				return &gallery.Error{
					Kind:     gallery.ErrInUse,
					Resource: strings.Join(n, "/"),
					Message:  "it is on channel " + channel.Name + "; move or delete the channel first",
				}
			}
		}

		if rolling := rollingOut(channels.Value, n[2]); rolling != "" {
			return &gallery.Error{
				Kind:     gallery.ErrInUse,
				Resource: strings.Join(n, "/"),
				Message:  "it is rolling out on channel " + rolling + "; abort the rollout first",
			}
		}

		if holders, _ := cl.VersionHolders(cmd.Context(), n[0], n[1], n[2]); holders.Pinned > 0 {
			return &gallery.Error{
				Kind:     gallery.ErrInUse,
				Resource: strings.Join(n, "/"),
				Message:  "a host is pinned to it; unpin the host, or revoke the version first",
			}
		}
	}

	return printRemovalImpact(ui, cmd, cl, names)
}

// rollingOut lists the channels that have an active rollout of a version.
func rollingOut(channels []v1.Channel, version string) string {
	var names []string
	for _, c := range channels {
		if c.Rollout != nil && c.Rollout.Version == version {
			names = append(names, c.Name)
		}
	}
	return strings.Join(names, ", ")
}

func printRemovalImpact(ui *output.Printer, cmd *cobra.Command, cl *client.Client, names [][]string) error {
	impact, err := removalImpact(cmd.Context(), cl, names)
	if err != nil {
		return err
	}
	fmt.Fprintln(ui.Err, output.DryRunNotice)
	if n := names[0]; len(names) == 1 { // otherwise a fallback may be removed too
		fallbacks, _ := cl.Fallbacks(cmd.Context(), n[0], n[1], n[2])
		for _, f := range fallbacks.Value {
			ui.Notef("%s would fall back to %s in %s", f.Alias, f.Version, strings.Join(f.Regions, ", "))
			if f.Warning != "" {
				ui.Warn(f.Warning)
			}
		}
	}
	output.PrintWarnings(ui.Err, slices.Concat(impact, holderWarnings(cmd.Context(), cl, names)))
	return ui.Print(impact, output.Table{})
}

// deletionWarnings never fails, because a deletion does not depend on these requests.
func deletionWarnings(ctx context.Context, cl *client.Client, names [][]string) []v1.Warning {
	impact, err := removalImpact(ctx, cl, names)
	return slices.Concat(impact, removal.UnknownImpact("what happens to latest", err), holderWarnings(ctx, cl, names))
}

// holderWarnings says how many hosts hold each version.
func holderWarnings(ctx context.Context, cl *client.Client, names [][]string) (warnings []v1.Warning) {
	for _, n := range names {
		name := strings.Join(n, "/")
		holders, err := cl.VersionHolders(ctx, n[0], n[1], n[2])
		warnings = append(warnings, removal.HolderWarnings(name, &holders)...)
		warnings = append(warnings, removal.UnknownImpact("whether hosts hold "+name, err)...)
	}
	return warnings
}

// removalImpact returns the warnings about removing all the versions. A node judges each on its own, and so cannot tell
// that latest is removed together with its fallbacks.
func removalImpact(ctx context.Context, cl *client.Client, names [][]string) ([]v1.Warning, error) {
	warnings := []v1.Warning{}
	removed := map[[2]string][]string{}
	for _, n := range names {
		impact, err := cl.RemovalImpact(ctx, n[0], n[1], n[2])
		if err != nil {
			return warnings, err
		}
		warnings = append(warnings, impact.Value...)
		image := [2]string{strings.ToLower(n[0]), strings.ToLower(n[1])}
		removed[image] = append(removed[image], n[2])
		if len(removed[image]) < 2 || !isLastOfImage(n, names) {
			continue
		}
		versions, err := cl.Versions(ctx, n[0], n[1])
		if err != nil {
			return warnings, err
		}
		if regions := leftWithoutLatest(versions.Value, removed[image]); len(regions) > 0 {
			warnings = append(warnings, v1.Warning{
				Alias:   "latest",
				Regions: regions,
				Message: fmt.Sprintf(
					"without these versions, %s/%s has no latest in %s", n[0], n[1], strings.Join(regions, ", ")),
			})
		}
	}
	return warnings, nil
}

func isLastOfImage(n []string, names [][]string) bool {
	for _, other := range slices.Backward(names) {
		if strings.EqualFold(other[0], n[0]) && strings.EqualFold(other[1], n[1]) {
			return other[2] == n[2]
		}
	}
	return false
}

// leftWithoutLatest returns the regions whose latest is removed, and in which no complete version can follow it.
func leftWithoutLatest(versions []v1.Version, removed []string) (regions []string) {
	covered := map[string]bool{}
	for _, v := range versions {
		if slices.Contains(removed, v.Name) {
			regions = append(regions, v.LatestIn...)
			continue
		}
		for _, target := range v.TargetRegions {
			excluded := v.ExcludeFromLatest
			if target.ExcludeFromLatest != nil {
				excluded = *target.ExcludeFromLatest
			}
			covered[target.Name] = covered[target.Name] || !excluded && v.Revocation == nil && v.State == "Completed"
		}
	}
	slices.Sort(regions)
	return slices.DeleteFunc(regions, func(region string) bool { return covered[region] })
}
