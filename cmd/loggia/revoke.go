package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/gallery"
)

func (c versionCommands) versionRevoke() *cobra.Command {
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
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		var v v1.Version
		n, err := names(args[0], 3)
		switch {
		case err != nil:
			return err
		case *undo && (cmd.Flags().Changed("reason") || *dryRun):
			return clierr.Usagef("--undo excludes --reason and --dry-run")
		case *dryRun:
			return c.printRemovalImpact(cmd, cl, n)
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
		printWarnings(c.err, v.Warnings)
		if len(v.UnconfirmedRegions) > 0 {
			fmt.Fprintf(c.err, "warning: %s did not confirm the revocation and may still serve the version until reconnected "+
				"or past the gallery's --max-stale; repeat this command to check again\n", strings.Join(v.UnconfirmedRegions, ", "))
		}
		return c.print(v, versionTable(v))
	})
	return cmd
}

const dryRunRemovalHelp = "list the regions that would be left without latest or a channel, and change nothing"

// dryRunRemoval previews a deletion. Like the deletion, it fails for a version that is on a channel.
func (c versionCommands) dryRunRemoval(cmd *cobra.Command, cl *client.Client, n []string) error {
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
	return c.printRemovalImpact(cmd, cl, n)
}

func (c versionCommands) printRemovalImpact(cmd *cobra.Command, cl *client.Client, n []string) error {
	impact, err := cl.RemovalImpact(cmd.Context(), n[0], n[1], n[2])
	if err != nil {
		return err
	}
	fmt.Fprintln(c.err, dryRunNotice)
	printWarnings(c.err, impact.Value)
	return c.print(impact.Value, table{})
}

func printWarnings(w io.Writer, warnings []v1.Warning) {
	for _, warning := range warnings {
		fmt.Fprintln(w, "warning:", warning.Message)
	}
}

// checkUsable rejects a revoked version and warns about one that is past its end of life. The node also rejects a
// revoked version, but data in a local cache never passes through the node.
func checkUsable(v v1.Version, warnings io.Writer) error {
	if r := v.Revocation; r != nil {
		return &gallery.Error{Kind: gallery.ErrRevoked, Resource: v.Gallery + "/" + v.Image,
			Message: fmt.Sprintf("version %s was revoked: %s", v.Name, r.Reason)}
	}
	if v.EndOfLife != nil && v.EndOfLife.Before(time.Now()) {
		fmt.Fprintf(warnings, "warning: %s/%s/%s reached its end of life on %s\n", v.Gallery, v.Image, v.Name, v.EndOfLife.Format(time.DateOnly))
	}
	return nil
}
