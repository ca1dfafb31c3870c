package versioncmd

import (
	"context"
	"errors"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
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
	if len(result.Effects) > 0 {
		ui.PrintDryRun(result)
	}
	if len(refused) > 0 {
		return errors.Join(refused...)
	}
	return ui.Print(append([]v1.Warning{}, result.LostAliases...), output.Table{})
}

// deletionWarnings never fails, because a deletion does not depend on its dry run, and reports its own refusal.
func deletionWarnings(ctx context.Context, cl *client.Client, names [][]string) []string {
	result, _, err := dryRunDeletions(ctx, cl, names, "")
	switch {
	case errors.Is(err, client.ErrOldNode):
		return []string{"the node's release cannot tell what the deletion does to latest, channels and hosts"}
	case err != nil:
		return []string{"cannot tell what the deletion does to latest, channels and hosts: " + err.Error()}
	}
	return result.Warnings
}
