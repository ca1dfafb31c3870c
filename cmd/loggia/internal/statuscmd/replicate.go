package statuscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/cmd/loggia/workflow/retarget"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/textinput"
)

func Replicate(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "replicate GALLERY[/IMAGE]",
		Short: "Add a region to many versions to fill a new site, or remove it",
		Long: `Add a region to the versions of a gallery or an image, and wait until it has them. Or remove a region from them.
Their other regions stay as they are. All versions are selected, unless you give --newest, --released or both.
An added version on a channel brings its rollback target. Revoked versions get no new region, and neither do those
that retention would remove from it. A removal takes no fallbacks: with --newest N, exactly the N highest versions.

A version that a lock, a quota or a role protects is listed as refused. The others are still changed, and the
command fails. The exit code is 6 if a replication has failed and all others are done.

Run the same command again to continue after an interruption.`,
		Example: `  loggia replicate prod --add-region north --dry-run
  loggia replicate prod --add-region north --released --newest 3 --set-default
  loggia replicate prod/debian --remove-region north --allow-removal`,
		Args: cobra.ExactArgs(1),
	}
	var r retarget.Request
	f := cmd.Flags()
	add := f.String("add-region", "", "region to add, as REGION[=COUNT[=CLASS]]")
	remove := f.String("remove-region", "", "region to remove")
	f.IntVar(&r.Newest, "newest", 0,
		"select this many of each definition's highest versions; an addition also takes as many that can be latest")
	f.BoolVar(&r.Released, "released", false,
		"select the versions that latest, channels and rollouts name; an addition also takes pinned versions and fallbacks")
	f.BoolVar(&r.SetDefault, "set-default", false, "also change the images' default regions, which new versions get")
	f.BoolVar(&r.AllowRemoval, "allow-removal", false, "let --remove-region delete completed replicas")
	f.StringVar(&r.Target.Priority, "priority", "", "replication priority in the added region: high, normal or low")
	dryRun := f.Bool("dry-run", false, "show the versions, bytes, space and time under the bandwidth limits, and change nothing")
	noWait := f.Bool("no-wait", false, "do not wait for the replicas")
	timeout := f.Duration("timeout", 0, "stop waiting after this long (exit 6)")
	cmd.MarkFlagsOneRequired("add-region", "remove-region")
	for _, flag := range []string{"add-region", "priority", "timeout"} {
		cmd.MarkFlagsMutuallyExclusive("remove-region", flag)
	}
	cmd.MarkFlagsMutuallyExclusive("add-region", "allow-removal")
	cmd.MarkFlagsMutuallyExclusive("no-wait", "timeout")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ctx := cmd.Context()
		if f.Changed("newest") && r.Newest < 1 {
			return clierr.Usagef("--newest %d: must be at least 1; omit it to select all versions", r.Newest)
		}
		r.Remove = f.Changed("remove-region")
		if err := completeRequest(&r, args[0], *add+*remove); err != nil {
			return err
		}
		plan, err := retarget.Read(ctx, cl, r)
		if err != nil {
			return err
		}
		if err := plan.CheckRemoval(ctx); *dryRun && errors.Is(err, gallery.ErrNotAllowed) {
			env.UI.Warn(err.Error())
		} else if err != nil {
			return err
		}

		if err := runPlan(ctx, env.UI, plan, *dryRun); err != nil {
			return err
		}
		if !*dryRun && !*noWait {
			ctx, cancel := WithTimeout(ctx, *timeout)
			defer cancel()
			err = exit.StoppedWaiting(ctx, awaitRegion(ctx, env.UI, cl, plan), "replication continues; run the command again to follow it")
		}
		return cmp.Or(printPlan(env.UI, plan), err, plan.Err())
	})
	return cmd
}

// completeRequest parses the command's argument and the value of its region flag.
func completeRequest(r *retarget.Request, name, region string) error {
	parts := strings.Split(name, "/")
	if len(parts) > 2 || slices.Contains(parts, "") {
		return clierr.Usagef("%q: must be GALLERY or GALLERY/IMAGE; for one version, use loggia version update --regions", name)
	}
	r.Gallery = parts[0]
	r.Image = strings.Join(parts[1:], "")
	if r.SetDefault && strings.HasPrefix(r.Image, "@") {
		return clierr.Usagef("--set-default: %s is an application, which has no default regions", name)
	}
	if r.Target.Priority != "" {
		if err := input.CheckChoice("priority", r.Target.Priority, "high", "normal", "low"); err != nil {
			return err
		}
	}

	targets, err := param.ParseRegions([]string{region})
	switch {
	case r.Remove && (err != nil || strings.ContainsAny(region, ",=")):
		return clierr.Usagef("--remove-region %q: must be the name of one region", region)
	case err != nil || strings.Contains(region, ","):
		return clierr.Usagef("--add-region %q: must be one REGION[=COUNT[=CLASS]], such as north=2=Standard_LRS", region)
	}
	canonical, err := gallery.ParseRegionName(targets[0].Name)
	r.Target.Name = string(canonical)
	r.Target.ReplicaCount = targets[0].ReplicaCount
	r.Target.StorageClass = textinput.Choice(targets[0].StorageClass,
		string(gallery.StandardLRS), string(gallery.StandardZRS), string(gallery.PremiumLRS))
	return err
}

// runPlan applies or estimates a plan, and prints its warnings.
func runPlan(ctx context.Context, ui *output.Printer, plan *retarget.Plan, dryRun bool) error {
	run, note := plan.Apply, "updating"
	if dryRun {
		fmt.Fprintln(ui.Err, output.DryRunNotice)
		run, note = plan.Estimate, "comparing"
	}
	board := progress.NewTransient(ui.Err)
	err := run(ctx, func(done int) {
		board.Set(progress.Bar{Name: plan.Region, Done: int64(done), Total: int64(len(plan.Versions)), Unit: "versions", Note: note})
	})
	board.Close()
	output.PrintWarnings(ui.Err, plan.Warnings)
	if err != nil && !dryRun {
		return fmt.Errorf("%w; run the command again to change the remaining versions", err)
	}
	return err
}

func printPlan(ui *output.Printer, plan *retarget.Plan) error {
	if len(plan.Versions) == 0 {
		ui.Warn("no version matches the selection")
	}
	t := output.Table{Head: []string{"NAME", "CHANGE", "NOTE"}}
	total := plan.Total
	if total != nil {
		t.Head = slices.Insert(t.Head, 2, "TO SEND")
	}
	for _, c := range slices.Concat(plan.Versions, plan.Defaults) {
		row := []string{c.Name, c.Action, printable.Dash(c.Note)}
		if total != nil {
			row = slices.Insert(row, 2, printable.Size(c.Bytes))
		}
		t.Add(row...)
	}
	if err := ui.Print(plan, t); err != nil || total == nil || !ui.PrintsTables() {
		return err
	}
	if total.Bytes+total.SpaceNeeded == 0 {
		return nil
	}

	took := fmt.Sprintf("no limit set; %s at 100 Mbit/s", secondsText(float64(total.Bytes)*8/100e6))
	if total.Seconds != nil {
		took = secondsText(*total.Seconds) + " under the bandwidth limits"
	}
	free := "the stores do not report their space"
	if total.SpaceFree != nil {
		free = printable.Size(*total.SpaceFree) + " free"
	}
	var sum output.Table
	sum.Add("to send", printable.Size(total.Bytes)+", or less with deltas")
	sum.Add("time", took)
	sum.Add("space", printable.Size(total.SpaceNeeded)+" needed, "+free)
	fmt.Fprintln(ui.Out)
	return ui.PrintTable(sum)
}

func secondsText(seconds float64) string {
	return textinput.FormatDuration(time.Duration(math.Ceil(seconds)) * time.Second)
}

// statusPause is the pause for each incomplete version between two passes over their statuses, which limits the requests.
const statusPause = 20 * time.Millisecond

// awaitRegion shows one bar until the plan's region has all expected versions, or the missing ones have all failed.
func awaitRegion(ctx context.Context, ui *output.Printer, cl *client.Client, plan *retarget.Plan) error {
	pending := plan.Expected()
	if len(pending) == 0 {
		return nil
	}
	board := progress.NewBoard(ui.Err)
	defer board.Close()
	total := int64(len(pending))
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		pass, err := pollRegion(ctx, cl, plan.Region, pending)
		if err != nil {
			return err
		}
		pending = pass.pending
		board.Set(progress.Bar{
			Name:     plan.Region,
			Done:     total - int64(len(pending)),
			Total:    total,
			Unit:     "versions",
			Note:     pass.note,
			KeepNote: true,
			Complete: len(pending) == 0,
		})
		switch len(pending) {
		case 0:
			return nil
		case pass.failed:
			return fmt.Errorf("%w: %s lacks %s, such as %s; %s", clierr.ErrSomeFailed,
				plan.Region, printable.Count(pass.failed, "version"), pass.note, cmp.Or(pass.advice, "replication keeps retrying"))
		}
		if err := backoff.Sleep(ctx, max(pause, time.Duration(len(pending))*statusPause)); err != nil {
			return err
		}
	}
}

// regionPass is the result of one pass over the statuses of incomplete versions.
type regionPass struct {
	pending []*retarget.Change
	failed  int
	note    string // about the most active of them
	advice  string // set if waiting does not help one of them
}

// pollRegion also sets the note of each version.
func pollRegion(ctx context.Context, cl *client.Client, region string, versions []*retarget.Change) (pass regionPass, _ error) {
	shown := replication.Failing
	for _, c := range versions {
		s, err := cl.VersionStatus(ctx, c.Version.Gallery, c.Version.Image, c.Version.Name)
		if errors.Is(err, gallery.ErrNotFound) {
			c.MarkDeleted()
			continue
		}
		if err != nil {
			return pass, err
		}

		now := replication.Waiting
		switch i := slices.IndexFunc(s.Regions, func(r v1.RegionStatus) bool { return r.Region == region }); {
		case s.Reason != "":
			now, c.Note = replication.Failing, "its import has failed: "+s.LastError
		case len(s.Imports) > 0:
			c.Note = "importing"
		case i < 0 && s.StateAge > 0:
			c.Note = "the node has no leader"
		case i < 0:
			now, c.Note = replication.Failing, "it no longer targets the region"
			pass.advice = "run the command again to add the region back"
		case s.Regions[i].State == "Completed":
			c.Note = "complete"
			continue
		default:
			bar := replication.RegionBar(s.Regions[i])
			now, c.Note = replication.RegionCondition(s.Regions[i]), bar.Note
			if now == replication.Copying {
				c.Note = fmt.Sprintf("%d%% at %s/s, %s", bar.Percent(), printable.Size(int64(bar.Rate)), bar.Note)
			} else if now < replication.Paused && s.Regions[i].State != "Failed" {
				now = replication.Waiting
			}
		}

		pass.pending = append(pass.pending, c)
		if now < replication.Paused {
			pass.failed++
		}
		if pass.note == "" || now > shown {
			shown, pass.note = now, c.Name+": "+c.Note
		}
	}
	return pass, nil
}
