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
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/removal"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/terminal"
)

func versionDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete GALLERY/IMAGE/VERSION...",
		Short: "Delete versions from all regions",
		Args:  cobra.MinimumNArgs(1),
		Long: `Delete versions from all regions. A bare number belongs to the image before it. If one version cannot be deleted,
the others still are, and the command fails.`,
		Example: "  loggia version delete prod/debian/1.0.1 1.0.2 1.0.3",
	}

	dryRun := cmd.Flags().Bool("dry-run", false, output.DryRunHelp)
	ifMatch := cmd.Flags().String("if-match", "", "fail with exit code 5 unless the version has this etag")
	output.AddYesFlag(cmd)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		names, err := versionNames(args)
		switch {
		case err != nil:
			return err
		case len(names) > 1 && *ifMatch != "":
			return clierr.Usagef("--if-match: an etag belongs to one version, and %d are named", len(names))
		case *dryRun:
			return previewDeletions(ctx, env.UI, cl, names, *ifMatch)
		}

		restorable := make([]bool, len(names))
		var permanent []string
		for i, n := range names {
			if env.UI.Prompts(cmd) || terminal.IsTerminal(env.UI.Out, env.UI.Err) {
				if restorable[i], err = isRestorable(ctx, cl, n); err != nil {
					return err
				}
			}
			if !restorable[i] {
				permanent = append(permanent, strings.Join(n, "/"))
			}
		}

		warned := len(permanent) > 0 && env.UI.Prompts(cmd)
		if warned {
			env.UI.WarnAll(deletionWarnings(ctx, cl, names))
			what := "version " + permanent[0]
			if len(permanent) > 1 {
				what = fmt.Sprintf("%d versions (%s)", len(permanent), printable.Abridge(permanent, 10))
			}
			if err := env.UI.Confirm(cmd, "Permanently delete "+what+" from all regions?"); err != nil {
				return err
			}
		}

		var failures []error
		for i, n := range names {
			var impact []string
			if !warned {
				impact = deletionWarnings(ctx, cl, names[i:i+1])
			}
			if err := cl.DeleteVersion(ctx, n[0], n[1], n[2], client.Precondition{IfMatch: *ifMatch}); err != nil {
				failures = append(failures, err)
				if !slices.Contains(failuresOfOneVersion, exit.Code(err)) {
					break
				}
				continue
			}

			env.UI.WarnAll(impact)
			if name := strings.Join(n, "/"); restorable[i] {
				env.UI.Report(fmt.Sprintf("Soft-deleted version %s. To undo this: loggia version restore %[1]s", name))
			} else {
				env.UI.Report("Deleted version " + name + ".")
			}
		}
		return errors.Join(failures...)
	})
	return cmd
}

// failuresOfOneVersion are the exit codes after which the next deletion may still succeed.
var failuresOfOneVersion = []int{exit.NotFound, exit.Conflict, exit.Denied}

// versionNames splits the arguments of version delete, and drops repetitions.
func versionNames(args []string) (names [][]string, _ error) {
	var image string
	for _, arg := range args {
		if image != "" && !strings.Contains(arg, "/") {
			arg = image + arg
		}
		n, err := param.SplitName(arg, 3)
		if err != nil {
			return nil, err
		}
		if len(args) > 1 && param.InvalidVersion(n[2]) {
			return nil, clierr.Usagef("%q: must end with a version number; nothing was deleted", arg)
		}
		image = n[0] + "/" + n[1] + "/"
		if !slices.ContainsFunc(names, func(seen []string) bool { return strings.EqualFold(strings.Join(seen, "/"), arg) }) {
			names = append(names, n)
		}
	}
	return names, nil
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
	cmd := &cobra.Command{
		Use:   "revoke GALLERY/IMAGE/VERSION",
		Short: "Refuse all reads of a version, and move latest and channels back",
		Long: `Readers get the reason as an error, also those of a shared gallery. The replicas are kept, so --undo takes effect
at once. Hosts that run loggia agent withdraw the version. Other copies that were made earlier are not affected.
For an application, write GALLERY/@APP/VERSION.

The command waits up to 5 seconds for every node to confirm, and names the regions that have not.`,
		Args: cobra.ExactArgs(1),
		Example: `  loggia version revoke prod/debian/1.2.0 --reason "does not boot on UEFI hosts"
  loggia version revoke prod/debian/1.2.0 --undo`,
	}
	reason := cmd.Flags().String("reason", "",
		fmt.Sprintf("what readers are told; one line of at most %d bytes", gallery.MaxRevocationReason))
	undo := cmd.Flags().Bool("undo", false, "make the version readable again")
	dryRun := cmd.Flags().Bool("dry-run", false, output.DryRunHelp)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		var v v1.Version
		n, err := param.SplitName(args[0], 3)
		switch {
		case err != nil:
			return err
		case *undo && cmd.Flags().Changed("reason"):
			return clierr.Usagef("--undo excludes --reason")
		case *dryRun && !cmd.Flags().Changed("reason"):
			*reason = "REASON"
		}
		write := func(ctx context.Context) (err error) {
			if *undo {
				v, err = cl.UndoRevocation(ctx, n[0], n[1], n[2])
			} else if err = gallery.CheckRevocationReason(*reason); err == nil {
				v, err = cl.RevokeVersion(ctx, n[0], n[1], n[2], *reason)
			}
			return err
		}
		if *dryRun {
			result, err := client.DryRun(cmd.Context(), write)
			if missing := output.MissingDryRun(err); missing != "" && !*undo {
				result, err = readImpact(cmd.Context(), cl, [][]string{n}, missing)
			}
			if err != nil {
				return err
			}
			return printRemoval(env.UI, result)
		}
		if err := write(cmd.Context()); err != nil {
			return err
		}
		output.PrintWarnings(env.UI.Err, slices.Concat(v.Warnings, removal.HolderWarnings(args[0], v.Hosts)))
		if len(v.UnconfirmedRegions) > 0 {
			fmt.Fprintf(env.UI.Err, "warning: %s did not confirm the revocation and may still serve the version until reconnected "+
				"or past the gallery's --max-stale; repeat this command to check again\n", strings.Join(v.UnconfirmedRegions, ", "))
		}
		return env.UI.Print(v, describe.VersionTable(v))
	})
	return cmd
}

func versionListDeleted(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list-deleted GALLERY/IMAGE",
		Short:   "List the soft-deleted versions of an image",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia version list-deleted prod/debian",
	}
	cmd.RunE = env.CallWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		deleted, err := cl.DeletedVersions(cmd.Context(), n[0], n[1])
		if err != nil {
			return err
		}
		t := output.Table{Head: []string{"VERSION", "DELETED", "BY", "RESTORABLE UNTIL"}}
		for _, d := range deleted.Value {
			t.Add(arm.ShortResource(d.ID), printable.Time(d.Deleted), printable.Dash(d.DeletedBy), printable.Time(d.Expires))
		}
		return env.UI.Print(deleted.Value, t)
	})
	return cmd
}

func versionRestore(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "restore GALLERY/IMAGE/VERSION",
		Short:   "Restore a soft-deleted version",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia version restore prod/debian/1.0.0",
	}
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		v, err := cl.RestoreVersion(cmd.Context(), n[0], n[1], n[2])
		return output.PrintOne(env.UI, describe.VersionTable, v, err)
	})
	return cmd
}

func versionDeleteBootHint(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete-boot-hint GALLERY/IMAGE/VERSION",
		Short:   "Delete what loggia nbd --record saved for a version's disks",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia version delete-boot-hint prod/debian/1.0.0",
	}
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		return cl.DeleteBootHints(cmd.Context(), n[0], n[1], n[2])
	})
	return cmd
}

func versionPurge(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "purge GALLERY/IMAGE/VERSION",
		Short:   "Permanently delete a soft-deleted version",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia version purge prod/debian/1.0.0",
	}
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		return cl.PurgeVersion(cmd.Context(), n[0], n[1], n[2])
	})
	return cmd
}
