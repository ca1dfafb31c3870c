package statuscmd

import (
	"context"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Pause(env *cli.Env) *cobra.Command {
	return pauseOrResume(env, true, &cobra.Command{
		Use:   "pause [GALLERY/IMAGE/VERSION]",
		Short: "Pause the replication of a version, or into a whole region",
		Long: `Pause a version's replication and keep its progress.

With --region and no version, pause all replication into that region for maintenance, including later versions
and moves between its stores. The region still serves readers and other regions, and accepts uploads.`,
		Example: "  loggia pause prod/debian/1.0.0 --region east\n  loggia pause --region east",
	})
}

func Resume(env *cli.Env) *cobra.Command {
	return pauseOrResume(env, false, &cobra.Command{
		Use:   "resume [GALLERY/IMAGE/VERSION]",
		Short: "Resume the replication of a version, or into a whole region",
		Long: `Resume a version's replication. With --region and no version, end the pause of that region.
The two kinds of pauses are independent, so each needs its own resume.`,
		Example: "  loggia resume prod/debian/1.0.0\n  loggia resume --region east",
	})
}

func pauseOrResume(env *cli.Env, pause bool, cmd *cobra.Command) *cobra.Command {
	regions := cmd.Flags().StringSlice("region", nil, "only these regions (default: all targets); without a version, the whole regions")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args)+len(*regions) == 0 {
			return clierr.Usagef("name a version as GALLERY/IMAGE/VERSION, or a whole region with --region")
		}
		return cobra.MaximumNArgs(1)(cmd, args)
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if len(args) == 0 {
			return pauseRegions(cmd.Context(), env.UI, cl, *regions, pause)
		}
		n, err := param.SplitName(args[0], 3)
		if err != nil {
			return err
		}
		do := cl.Resume
		if pause {
			do = cl.Pause
		}
		s, err := do(cmd.Context(), n[0], n[1], n[2], *regions...)
		if err != nil {
			return err
		}
		if !pause {
			warnOfPausedRegions(cmd.Context(), env.UI, cl, n)
		}
		return env.UI.Print(s, output.Table{Rows: [][]string{{args[0], cmd.Name() + ": " + printable.Count(s.Replicas, "replica")}}})
	})
	return cmd
}

func pauseRegions(ctx context.Context, ui *output.Printer, cl *client.Client, regions []string, pause bool) error {
	do, done := cl.ResumeRegion, "resumed"
	if pause {
		do, done = cl.PauseRegion, "paused"
	}
	for _, region := range regions[1:] { // a misspelled name changes nothing
		if _, err := cl.Region(ctx, region); err != nil {
			return err
		}
	}
	var total v1.Steered
	var t output.Table
	for _, region := range regions {
		s, err := do(ctx, region)
		if err != nil {
			return err
		}
		total.Replicas += s.Replicas
		t.Add("region "+region, done+", with "+printable.Count(s.Replicas, "incomplete replica"))
	}
	return ui.Print(total, t)
}

// warnOfPausedRegions names the regions in which a resumed version still waits. It is silent if it cannot read the status.
func warnOfPausedRegions(ctx context.Context, ui *output.Printer, cl *client.Client, n []string) {
	s, _ := cl.VersionStatus(ctx, n[0], n[1], n[2])
	for _, r := range s.Regions {
		if p, _ := replication.DecisiveReplica(r); p.Paused != nil && p.Paused.WholeRegion {
			ui.Warnf("all of %s stays paused until an operator runs loggia resume --region %[1]s", r.Region)
		}
	}
}
