package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
)

func (c clusterCommands) regionDrain() *cobra.Command {
	cmd := &cobra.Command{Use: "drain REGION --to REGION", Short: "Move all data out of a region before removing it", Args: cobra.ExactArgs(1),
		Long: `Move the data of all tenants out of a region, and wait until that is done. A version, also a soft-deleted one,
leaves the region once another of its regions has it. A version that has no other region is first replicated to
the one named by --to. Snapshots, managed disks and managed images move there.

The latest version of the --to region stays as it is: a higher version that arrives is excluded from latest.
The command names each such version, and each channel that will move.

Run the same command again to continue an interrupted drain.`,
		Example: "  loggia region drain south --to west"}
	to := cmd.Flags().String("to", "", "region for the data that has no other")
	_ = cmd.MarkFlagRequired("to")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		var aliases []v1.DrainedAlias
		for shown := ""; ; {
			d, err := cl.DrainRegion(cmd.Context(), args[0], *to)
			for _, a := range d.Aliases {
				fmt.Fprintln(c.err, describeDrainedAlias(a, *to))
			}
			aliases = append(aliases, d.Aliases...)
			switch {
			case err != nil:
				return err
			case d.Pending > 0:
				continue
			case d.Waiting == 0:
				fmt.Fprintf(c.err, "region %s is drained\n", args[0])
				d.Aliases = aliases
				return c.print(d, table{})
			}
			first := d.Resources[0]
			if !slices.ContainsFunc(d.Resources, func(r v1.AffectedResource) bool { return r.State == v1.AffectedReplicating }) {
				return &gallery.Error{Kind: gallery.ErrInUse, Resource: args[0], Message: fmt.Sprintf(
					"unfinished imports or page uploads remain (%d), such as %s; let them finish or delete them, then drain again", d.Waiting, first.ID)}
			}
			if line := fmt.Sprintf("waiting for %s %s and %d more", first.Kind, first.Name, d.Waiting-1); line != shown {
				shown = line
				fmt.Fprintln(c.err, line)
			}
			if err := backoff.Sleep(cmd.Context(), time.Second); err != nil {
				return stoppedWaiting(cmd.Context(), err, "replication continues; run the command again to finish the drain")
			}
		}
	})
	return cmd
}

func describeDrainedAlias(a v1.DrainedAlias, region string) string {
	if a.Kept {
		return fmt.Sprintf("%s is excluded from latest, so that latest in %s stays %s; its owner can undo that with "+
			"version update --exclude-from-latest=false", a.Version, region, a.Current)
	}
	return fmt.Sprintf("warning: %s in %s moves from %s to %s when that arrives", a.Alias, region, a.Current, a.Version)
}
