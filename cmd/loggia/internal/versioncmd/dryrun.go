package versioncmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/removal"
	"loggia/gallery"
)

// dryRunDeletions asks the cluster what deleting the versions together would do.
func dryRunDeletions(ctx context.Context, cl *client.Client, names [][]string, ifMatch string) (v1.DryRun, []error, error) {
	var all []client.Deletion
	for _, n := range names {
		all = append(all, client.Deletion{Gallery: n[0], Image: n[1], Version: n[2], If: client.Precondition{IfMatch: ifMatch}})
	}
	return cl.DryRunDeletions(ctx, all[0], all[1:]...)
}

// printRemoval prints the dry run of deletions or of a revocation. Its JSON lists the aliases that lose their last version.
func printRemoval(ui *output.Printer, result v1.DryRun, refused ...error) error {
	if len(result.Effects)+len(result.Warnings) > 0 {
		ui.PrintDryRun(result)
	}
	if len(refused) > 0 {
		return errors.Join(refused...)
	}
	return ui.Print(append([]v1.Warning{}, result.LostAliases...), output.Table{})
}

// previewDeletions prints what deleting the versions would do, and fails if one of the deletions would.
func previewDeletions(ctx context.Context, ui *output.Printer, cl *client.Client, names [][]string, ifMatch string) error {
	result, refused, err := dryRunDeletions(ctx, cl, names, ifMatch)
	// A caller who may delete some of the versions gets the refusals of the others.
	if err == nil && len(refused) == len(names) && !slices.ContainsFunc(refused, isAllowed) {
		err = refused[0]
	}
	if missing := output.MissingDryRun(err); missing != "" {
		if result, err = readImpact(ctx, cl, names, missing); err == nil {
			refused, err = readUses(ctx, cl, names)
		}
	}
	if err != nil {
		return err
	}
	return printRemoval(ui, result, refused...)
}

func isAllowed(refusal error) bool { return !errors.Is(refusal, gallery.ErrForbidden) }

// readImpact stands in for a missing dry run of deletions or of a revocation. It needs only the right to read, and judges
// each version alone.
func readImpact(ctx context.Context, cl *client.Client, names [][]string, warnings ...string) (v1.DryRun, error) {
	out := v1.DryRun{Warnings: warnings}
	for _, n := range names {
		name := strings.Join(n, "/")
		lost, err := cl.RemovalImpact(ctx, n[0], n[1], n[2])
		if err != nil {
			return out, err
		}
		out.LostAliases = append(out.LostAliases, lost.Value...)
		holders, err := cl.VersionHolders(ctx, n[0], n[1], n[2])
		for _, w := range slices.Concat(lost.Value, removal.HolderWarnings(name, &holders),
			removal.UnknownImpact("whether hosts hold "+name, err)) {
			out.Warnings = append(out.Warnings, w.Message)
		}
	}
	if len(names) > 1 {
		out.Warnings = append(out.Warnings, "each version is judged alone; together, they may leave a region without a latest version")
		return out, nil
	}
	fallbacks, err := cl.Fallbacks(ctx, names[0][0], names[0][1], names[0][2])
	for _, f := range fallbacks.Value {
		out.Effects = append(out.Effects, fmt.Sprintf("%s would fall back to %s in %s", f.Alias, f.Version, strings.Join(f.Regions, ", ")))
		if f.Warning != "" {
			out.Warnings = append(out.Warnings, f.Warning)
		}
	}
	return out, err
}

// readUses returns an error for each version that a channel, a rollout or a pin keeps from being deleted.
func readUses(ctx context.Context, cl *client.Client, names [][]string) (inUse []error, _ error) {
	for _, n := range names {
		channels, err := cl.Channels(ctx, n[0], n[1])
		if err != nil && isAllowed(err) { // the caller's rights may end at the version
			return nil, err
		}
		use := ""
		if holders, _ := cl.VersionHolders(ctx, n[0], n[1], n[2]); holders.Pinned > 0 { // readImpact has warned of an error
			use = "a host is pinned to it; unpin the host, or revoke the version first"
		}
		for _, c := range channels.Value {
			if slices.ContainsFunc(c.Regions, func(r v1.ChannelRegion) bool { return r.Version == n[2] || r.Pending == n[2] }) {
				use = "it is on channel " + c.Name + "; move or delete the channel first"
			} else if c.Rollout != nil && c.Rollout.Version == n[2] {
				use = "it is rolling out on channel " + c.Name + "; abort the rollout first"
			}
		}
		if use != "" {
			inUse = append(inUse, &gallery.Error{Kind: gallery.ErrInUse, Resource: strings.Join(n, "/"), Message: use})
		}
	}
	return inUse, nil
}

// deletionWarnings never fails, because a deletion does not depend on its dry run, and reports its own refusal.
func deletionWarnings(ctx context.Context, cl *client.Client, names [][]string) []string {
	result, _, err := dryRunDeletions(ctx, cl, names, "")
	if errors.Is(err, client.ErrOldNode) {
		result, err = readImpact(ctx, cl, names)
	}
	if err != nil {
		return []string{"cannot tell what the deletion does to latest, channels and hosts: " + err.Error()}
	}
	return result.Warnings
}
