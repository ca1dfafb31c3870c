package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

func Region(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "region", Short: "Manage regions"}
	cmd.AddCommand(regionAccessCommands(env)...)
	var lost bool
	del := &cobra.Command{
		Use:   "remove REGION",
		Short: "Remove a region that no version targets or depends on",
		Long: `Remove a region that no version targets or depends on. If it still has replicas, the command first waits until
a remaining replica of each has been read back from its store. If that data is damaged, the region stays.

Run the same command again to continue after an interruption.`,
		Args: cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			question := "Permanently delete region " + args[0] + "?"
			nameNodeTokens(cmd, env.UI, cl, "", args[0])
			if proceed, err := approve(env.UI, cmd, cl, v1.StrandedQuery{Region: args[0]}, question); !proceed {
				return err
			}
			if !lost {
				if err := awaitReadBack(cmd.Context(), env.UI, cl, args[0]); err != nil {
					return err
				}
			}
			r, err := cl.RemoveRegion(cmd.Context(), args[0], lost)
			if err != nil {
				return err
			}
			defer env.UI.Report("Deleted region " + args[0] + ".")
			t := output.Table{}
			for _, a := range r.Resources {
				t.Add(a.Name, a.State, a.Kind, a.ID)
			}
			return env.UI.Print(r, t)
		}),
	}
	addStrandingFlags(del)
	del.Flags().BoolVar(&lost, "lost", false,
		"remove a permanently lost region, and list the versions, snapshots and disks that had their only replica there")
	cmd.AddCommand(
		&cobra.Command{
			Use:   "list",
			Short: "List the regions",
			Args:  cobra.NoArgs,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				l, err := cl.Regions(cmd.Context())
				return output.PrintAll(env.UI, regionTable, l.Value, err)
			}),
		},
		&cobra.Command{
			Use:   "show REGION",
			Short: "Show a region and its stores",
			Args:  cobra.ExactArgs(1),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				r, err := cl.Region(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				return printRegion(env.UI, r)
			}),
		},
		del, regionDrain(env), distanceCommand(env), linksCommand(env),
	)
	return cmd
}

// awaitReadBack waits until the replicas that remain after a region's removal have been read.
func awaitReadBack(ctx context.Context, ui *output.Printer, cl *client.Client, region string) error {
	stores, err := cl.Stores(ctx, region)
	if err == nil && !slices.ContainsFunc(stores.Value, func(s v1.StoreStatus) bool { return s.Replicas > 0 }) {
		return nil
	}
	countdown := progress.NewCountdown(ui.Err, "read-back", "resources")
	defer countdown.Close()
	for pause := 50 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		left, err := cl.ReadBackRegion(ctx, region)
		if errors.Is(err, gallery.ErrNotFound) {
			if _, missing := cl.Region(ctx, region); errors.Is(missing, gallery.ErrNotFound) {
				return nil // an earlier run has removed it
			}
		}
		if err != nil || left.Waiting == 0 {
			return err
		}
		countdown.Update(left.Waiting, fmt.Sprintf("reading back %s and %d more", left.Names[0], left.Waiting-1))
		if err := backoff.Sleep(ctx, pause); err != nil {
			return exit.StoppedWaiting(ctx, err, "the read-back continues; run the command again to remove the region")
		}
	}
}

// printRegion prints a region. Table output adds its bandwidth limits and link costs.
func printRegion(ui *output.Printer, r v1.Region) error {
	if err := ui.Print(r, regionTable(r)); err != nil || !ui.PrintsTables() {
		return err
	}
	var more []output.Table
	if len(r.Limits) > 0 {
		more = append(more, describe.LimitTable(r.Limits...))
	}
	if len(r.Distances) > 0 {
		more = append(more, distanceTable(r.Distances...))
	}
	for _, t := range more {
		fmt.Fprintln(ui.Out)
		if err := ui.Print(r, t); err != nil {
			return err
		}
	}
	return nil
}

func regionTable(list ...v1.Region) output.Table {
	t := output.Table{Head: []string{"REGION", "NODES", "STORE", "KIND", "ZONE", "CLASS", "STATE", "FREE", "TOTAL"}}
	for _, r := range list {
		name, nodes := r.Name, fmt.Sprint(r.Nodes)
		if r.Restricted {
			name += " (restricted)"
		}
		if r.Paused != nil {
			name += " (paused)"
		}
		for _, s := range r.Stores {
			free := "-"
			total := "-"
			if s.Total > 0 {
				free, total = printable.Size(s.Free), printable.Size(s.Total)
			}
			state := s.Label()
			if s.Reason != "" {
				state += " (" + s.Reason + ")"
			}
			t.Add(name, nodes, s.Name, s.Kind, printable.Dash(s.Zone), s.Class, state, free, total)
			name = ""
			nodes = ""
		}
		if r.Witness {
			t.Add(name, nodes, "-", "witness", "-", "-", "-", "-", "-")
		} else if len(r.Stores) == 0 {
			t.Add(name, nodes, "-", "-", "-", "-", "-", "-", "-")
		}
	}
	return t
}

func distanceCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "distance",
		Short: "Manage link costs between regions",
		Long: `Set the link cost (distance) between regions in any consistent unit, such as latency, hops or price.
Replication prefers low-cost sources until it measures that others are faster. A pair without a
configured cost ranks last.`,
	}

	cmd.AddCommand(
		&cobra.Command{
			Use:     "set REGION REGION N",
			Short:   "Set the link cost between two regions, in both directions",
			Args:    cobra.ExactArgs(3),
			Example: "  loggia region distance set west east 40",
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				n, err := strconv.ParseUint(args[2], 10, 32)
				if err != nil {
					return clierr.Usagef("%q: the distance must be a positive integer", args[2])
				}
				d, err := cl.PutDistance(cmd.Context(), v1.DistanceRequest{A: args[0], B: args[1], Distance: uint32(n)})
				return output.PrintOne(env.UI, distanceTable, d, err)
			}),
		},
		&cobra.Command{
			Use:   "remove REGION REGION",
			Short: "Remove the link cost between two regions",
			Args:  cobra.ExactArgs(2),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				return cl.RemoveDistance(cmd.Context(), args[0], args[1])
			}),
		},
		&cobra.Command{
			Use:   "list",
			Short: "List link costs",
			Args:  cobra.NoArgs,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				l, err := cl.Distances(cmd.Context())
				return output.PrintAll(env.UI, distanceTable, l.Value, err)
			}),
		})
	return cmd
}

func distanceTable(list ...v1.Distance) output.Table {
	t := output.Table{Head: []string{"REGION", "REGION", "DISTANCE", "SET", "BY"}}
	for _, d := range list {
		t.Add(d.A, d.B, strconv.FormatUint(uint64(d.Distance), 10), printable.Time(d.Updated), printable.Dash(d.By))
	}
	return t
}

func regionDrain(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain REGION --to REGION",
		Short: "Move all data out of a region before removing it",
		Args:  cobra.ExactArgs(1),
		Long: `Move the data of all tenants out of a region, and wait until that is done. A version, also a soft-deleted one,
leaves the region once another of its regions has it. A version that has no other region is first replicated to
the one named by --to. Snapshots, managed disks and managed images move there. The drain ends when a remaining
replica of each has been read back from its store.

The latest version of the --to region stays as it is: a higher version that arrives is excluded from latest.
The command names each such version, and each channel that will move.

Run the same command again to continue an interrupted drain.`,
		Example: "  loggia region drain south --to west",
	}
	to := cmd.Flags().String("to", "", "region for the data that has no other")
	_ = cmd.MarkFlagRequired("to")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		var aliases []v1.DrainedAlias
		countdown := progress.NewCountdown(env.UI.Err, args[0], "resources")
		defer countdown.Close()
		for {
			d, err := cl.DrainRegion(cmd.Context(), args[0], *to)
			for _, a := range d.Aliases {
				fmt.Fprintln(countdown, describeDrainedAlias(a, *to))
			}
			aliases = append(aliases, d.Aliases...)
			switch {
			case err != nil:
				return err
			case d.Pending > 0:
				countdown.Update(d.Pending+d.Waiting, "")
				continue
			case d.Waiting == 0:
				countdown.Close()
				fmt.Fprintf(env.UI.Err, "region %s is drained\n", args[0])
				d.Aliases = aliases
				return env.UI.Print(d, output.Table{})
			}
			first := d.Resources[0]
			if !slices.ContainsFunc(d.Resources, func(r v1.AffectedResource) bool { return r.State == v1.AffectedReplicating }) {
				return &gallery.Error{
					Kind:     gallery.ErrInUse,
					Resource: args[0],
					Message: fmt.Sprintf(
						"unfinished imports or page uploads remain (%d), such as %s; let them finish or delete them, then drain again",
						d.Waiting, first.ID),
				}
			}
			countdown.Update(d.Waiting, fmt.Sprintf("waiting for %s %s and %d more", first.Kind, first.Name, d.Waiting-1))
			if err := backoff.Sleep(cmd.Context(), time.Second); err != nil {
				return exit.StoppedWaiting(cmd.Context(), err, "replication continues; run the command again to finish the drain")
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
