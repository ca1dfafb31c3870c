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
	"loggia/cmd/loggia/internal/arm"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/gallery"
)

func versionDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "delete GALLERY/IMAGE/VERSION", Short: "Delete a version from all regions", Args: cobra.ExactArgs(1)}
	dryRun := cmd.Flags().Bool("dry-run", false, dryRunRemovalHelp)
	ifMatch := cmd.Flags().String("if-match", "", "fail with exit code 5 unless the version has this etag")
	output.AddYesFlag(cmd)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		n, err := input.SplitName(args[0], 3)
		if err != nil {
			return err
		}
		if *dryRun {
			return dryRunRemoval(env.UI, cmd, cl, n)
		}
		// A deletion needs neither the right to read nor a node that has this route.
		impact, _ := cl.RemovalImpact(ctx, n[0], n[1], n[2])
		restorable := false
		if output.IsTerminal(env.UI.Out, env.UI.Err) {
			if restorable, err = isRestorable(ctx, cl, n); err != nil {
				return err
			}
		}
		if !restorable && env.UI.Prompts(cmd) {
			output.PrintWarnings(env.UI.Err, impact.Value)
			impact.Value = nil
			if err := env.UI.Confirm(cmd, "Permanently delete version "+args[0]+" from all regions?"); err != nil {
				return err
			}
		}
		if err := cl.DeleteVersion(ctx, n[0], n[1], n[2], client.Precondition{IfMatch: *ifMatch}); err != nil {
			return err
		}
		output.PrintWarnings(env.UI.Err, impact.Value)
		if restorable {
			env.UI.Report(fmt.Sprintf("Soft-deleted version %s. To undo this: loggia version restore %[1]s", args[0]))
		} else {
			env.UI.Report("Deleted version " + args[0] + ".")
		}
		return nil
	})
	return cmd
}

// isRestorable reports whether soft delete is known to keep the version. It fails if there is nothing to delete.
func isRestorable(ctx context.Context, cl *client.Client, n []string) (bool, error) {
	if _, err := gallery.ParseVersion(n[2]); err != nil {
		return false, err
	}
	v, err := cl.Version(ctx, n[0], n[1], n[2], "")
	if errors.Is(err, gallery.ErrNotFound) {
		return false, err
	}
	g, _ := cl.Gallery(ctx, n[0])
	return err == nil && len(v.Imports) == 0 && g.SoftDelete != nil && *g.SoftDelete, nil
}

func versionRevoke(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "revoke GALLERY/IMAGE/VERSION", Short: "Refuse all reads of a version, and move latest and channels back",
		Long: `Readers get the reason as an error, also those of a shared gallery. The replicas are kept, so --undo takes effect
at once. Copies that were made earlier are not affected. For an application, write GALLERY/@APP/VERSION.

The command waits up to 5 seconds for every node to confirm, and names the regions that have not.`,
		Args: cobra.ExactArgs(1),
		Example: `  loggia version revoke prod/debian/1.2.0 --reason "does not boot on UEFI hosts"
  loggia version revoke prod/debian/1.2.0 --undo`}
	reason := cmd.Flags().String("reason", "", fmt.Sprintf("what readers are told; one line of at most %d bytes", gallery.MaxRevocationReason))
	undo := cmd.Flags().Bool("undo", false, "make the version readable again")
	dryRun := cmd.Flags().Bool("dry-run", false, dryRunRemovalHelp)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		var v v1.Version
		n, err := input.SplitName(args[0], 3)
		switch {
		case err != nil:
			return err
		case *undo && (cmd.Flags().Changed("reason") || *dryRun):
			return clierr.Usagef("--undo excludes --reason and --dry-run")
		case *dryRun:
			return printRemovalImpact(env.UI, cmd, cl, n)
		case *undo:
			v, err = cl.UndoRevocation(cmd.Context(), n[0], n[1], n[2])
		default:
			if err = gallery.CheckRevocationReason(*reason); err == nil {
				v, err = cl.RevokeVersion(cmd.Context(), n[0], n[1], n[2], *reason)
			}
		}
		if err != nil {
			return err
		}
		output.PrintWarnings(env.UI.Err, v.Warnings)
		if len(v.UnconfirmedRegions) > 0 {
			fmt.Fprintf(env.UI.Err, "warning: %s did not confirm the revocation and may still serve the version until reconnected "+
				"or past the gallery's --max-stale; repeat this command to check again\n", strings.Join(v.UnconfirmedRegions, ", "))
		}
		return env.UI.Print(v, describe.VersionTable(v))
	})
	return cmd
}

const dryRunRemovalHelp = "list the regions that would be left without latest or a channel, and change nothing"

// dryRunRemoval previews a deletion. Like the deletion, it fails for a version that is on a channel.
func dryRunRemoval(ui *output.Printer, cmd *cobra.Command, cl *client.Client, n []string) error {
	channels, err := cl.Channels(cmd.Context(), n[0], n[1])
	if err != nil && !errors.Is(err, gallery.ErrForbidden) { // the caller's rights may end at the version
		return err
	}
	for _, channel := range channels.Value {
		if slices.ContainsFunc(channel.Regions, func(r v1.ChannelRegion) bool { return r.Version == n[2] || r.Pending == n[2] }) {
			return &gallery.Error{Kind: gallery.ErrInUse, Resource: strings.Join(n, "/"),
				Message: "it is on channel " + channel.Name + "; move or delete the channel first"}
		}
	}
	return printRemovalImpact(ui, cmd, cl, n)
}

func printRemovalImpact(ui *output.Printer, cmd *cobra.Command, cl *client.Client, n []string) error {
	impact, err := cl.RemovalImpact(cmd.Context(), n[0], n[1], n[2])
	if err != nil {
		return err
	}
	fmt.Fprintln(ui.Err, output.DryRunNotice)
	output.PrintWarnings(ui.Err, impact.Value)
	return ui.Print(impact.Value, output.Table{})
}

func versionListDeleted(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "list-deleted GALLERY/IMAGE", Short: "List the soft-deleted versions of an image",
		Args: cobra.ExactArgs(1), Example: "  loggia version list-deleted prod/debian"}
	cmd.RunE = env.CallWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		deleted, err := cl.DeletedVersions(cmd.Context(), n[0], n[1])
		if err != nil {
			return err
		}
		t := output.Table{Head: []string{"VERSION", "DELETED", "BY", "RESTORABLE UNTIL"}}
		for _, d := range deleted.Value {
			t.Add(arm.ShortResource(d.ID), display.Time(d.Deleted), display.Dash(d.DeletedBy), display.Time(d.Expires))
		}
		return env.UI.Print(deleted.Value, t)
	})
	return cmd
}

func versionRestore(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "restore GALLERY/IMAGE/VERSION", Short: "Restore a soft-deleted version",
		Args: cobra.ExactArgs(1), Example: "  loggia version restore prod/debian/1.0.0"}
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		v, err := cl.RestoreVersion(cmd.Context(), n[0], n[1], n[2])
		return output.PrintOne(env.UI, describe.VersionTable, v, err)
	})
	return cmd
}

func versionPurge(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "purge GALLERY/IMAGE/VERSION", Short: "Permanently delete a soft-deleted version",
		Args: cobra.ExactArgs(1), Example: "  loggia version purge prod/debian/1.0.0"}
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		return cl.PurgeVersion(cmd.Context(), n[0], n[1], n[2])
	})
	return cmd
}
