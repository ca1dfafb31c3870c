package clustercmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

func storeSpreadCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "spread REGION",
		Short: "Rebalance a region's replicas over its stores",
		Long: `Move replicas to stores that were added to a region. First the replicas of each version get separate stores and
zones. Then whole images move to stores that are emptier and have the free space, so that their versions still share
data. No move takes a version away from a node that serves it.

As in a drain, each replica stays readable until its new copy is complete, and its data stays until a remaining
replica has been read back. The moves run on the servers and survive restarts.`,
		Example: "  loggia store spread west --dry-run\n  loggia store spread west --wait",
		Args:    cobra.ExactArgs(1),
	}
	wait := cmd.Flags().Bool("wait", false, "wait for the moves and read-backs; exit with 6 if replicas remain to be moved")
	cancel := cmd.Flags().Bool("cancel", false, "drop the unfinished moves; replicas that have moved do not move back")
	dryRun := cmd.Flags().Bool("dry-run", false, "show the planned and the unfinished moves, and change nothing")
	cmd.MarkFlagsMutuallyExclusive("wait", "cancel", "dry-run")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx, region := cmd.Context(), args[0]
		request := cl.StartSpread
		if *cancel || *dryRun {
			request = cl.Spread
		}
		if *cancel {
			if err := cl.CancelSpread(ctx, region); err != nil {
				return err
			}
		}
		s, err := request(ctx, region)
		if err != nil {
			return err
		}
		if *dryRun {
			fmt.Fprintln(env.UI.Err, output.DryRunNotice)
		}

		var t output.Table
		if *wait {
			addMoves(&t, s.Moving, "moved")
			if s, err = awaitSpread(ctx, env.UI, cl, region); err != nil {
				return exit.StoppedWaiting(ctx, err, "the moves continue")
			}
		}
		addMoves(&t, s.Moving, "moving")
		addMoves(&t, s.Planned, "not started")
		for _, name := range s.PartialStores {
			env.UI.Warnf("not every node serves store %s/%s, which limits the moves to it; list it on all nodes of the region",
				region, name)
		}
		switch {
		case s.Error != "":
			env.UI.Warnf("blocked: %s", s.Error)
		case s.NoSpace > 0:
			env.UI.Warnf("%s; add space", describeCrowded(s))
		case len(t.Rows) == 0:
			env.UI.Notef("no move would improve the placement in %s", region)
		}
		return env.UI.Print(s, t)
	})
	return cmd
}

func describeCrowded(s v1.Spread) string {
	return "the other stores have no space for " + printable.Count(s.NoSpace, "crowded replica")
}

func addMoves(t *output.Table, moves []v1.StoreMoves, state string) {
	for _, m := range moves {
		t.Head = []string{"FROM", "TO", "REPLICAS", "AT MOST", "STATE"}
		t.Add(m.From, printable.Dash(m.To), fmt.Sprint(m.Replicas), printable.Size(m.Bytes), state)
	}
}

func countMoves(moves []v1.StoreMoves) (n int) {
	for _, m := range moves {
		n += m.Replicas
	}
	return n
}

func awaitSpread(ctx context.Context, ui *output.Printer, cl *client.Client, region string) (v1.Spread, error) {
	countdown := progress.NewCountdown(ui.Err, region, "replicas")
	defer countdown.Close()
	for {
		s, err := cl.Spread(ctx, region)
		left := countMoves(s.Moving) + s.Kept
		switch {
		case err != nil:
			return s, err
		case left > 0 && left == s.Blocked:
			return s, fmt.Errorf("%w: %s: %s; the moves are retried until you add --cancel", clierr.ErrSomeFailed, region, s.Error)
		case left > 0:
		case s.NoSpace > 0:
			return s, fmt.Errorf("%w: %s: %s; add space and run the command again",
				clierr.ErrSomeFailed, region, describeCrowded(s))
		case len(s.Planned) > 0:
			return s, fmt.Errorf("%w: %s: moves were canceled, or further ones have become possible; run the command again",
				clierr.ErrSomeFailed, region)
		default:
			return s, nil
		}
		countdown.Update(left, fmt.Sprintf("moving: %d, waiting for a read-back: %d", left-s.Kept, s.Kept))
		if err := backoff.Sleep(ctx, time.Second); err != nil {
			return s, err
		}
	}
}
