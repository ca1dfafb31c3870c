package versioncmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/conditional"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

func Retention(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "retention", Short: "Shrink and delete old versions automatically", GroupID: cli.GroupResources}
	cmd.AddCommand(retentionSet(env),
		&cobra.Command{
			Use:     "show GALLERY/IMAGE",
			Short:   "Show the policy and what it does with each version",
			Args:    cobra.ExactArgs(1),
			Example: "  loggia retention show prod/debian",
			RunE: env.CallWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
				retention, err := cl.Retention(cmd.Context(), n[0], n[1])
				return printRetention(env.UI, retention, err)
			}),
		},
		&cobra.Command{
			Use:     "remove GALLERY/IMAGE",
			Short:   "Remove the policy",
			Args:    cobra.ExactArgs(1),
			Example: "  loggia retention remove prod/debian",
			RunE: env.CallWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
				return cl.RemoveRetention(cmd.Context(), n[0], n[1])
			}),
		})
	return cmd
}

func retentionSet(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set GALLERY/IMAGE",
		Short: "Change or preview the policy of a definition",
		Args:  cobra.ExactArgs(1),
		Long: `Change the given rules of a definition's retention policy; 0 turns a rule off. The policy takes effect
within a minute, so preview it with --dry-run. It never touches a region's latest version, a locked one,
or one that is protected until its end of life. Except with --max-versions 1, it also spares the version that
a revocation of latest would fall back to. It spares what is current on a host of the subscription, or served by
loggia nbd. Only higher versions that were published later count against a version, so a hotfix or a restored
version stays. Versions that are excluded from latest are counted separately.
Name an application as GALLERY/@APP.`,
		Example: "  loggia retention set prod/debian --keep 3 --max-versions 20 --max-age 90d --keep-used 30d --dry-run\n" +
			"  loggia retention set prod/debian --max-versions 20 --keep-released stable=365d",
	}

	f := cmd.Flags()
	keep := f.Int("keep", 0, "keep this many of the newest versions in all their regions, and shrink older ones to their home region")
	maxVersions := f.Int("max-versions", 0, "delete versions beyond this many")
	maxAge := f.Duration("max-age", 0, "delete versions published or restored longer ago than this, except those covered by --keep")
	keepUsed := f.Duration("keep-used", 0,
		"neither shrink nor delete versions that were downloaded within this time, or are current on another subscription's host")
	keepReleased := f.StringSlice("keep-released", nil,
		"as CHANNEL=PERIOD: do not delete the versions that the channel has served within the period (repeatable)")
	dryRun := f.Bool("dry-run", false, "show what the policy would do, without storing it")
	output.AddYesFlag(cmd)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := param.SplitName(args[0], 2)
		switch {
		case err != nil:
			return err
		case !slices.ContainsFunc([]string{"keep", "max-versions", "max-age", "keep-used", "keep-released"}, f.Changed):
			return clierr.Usagef("give at least one of --keep, --max-versions, --max-age, --keep-used and --keep-released")
		case gallery.RetentionPolicy{KeepUsed: *keepUsed}.Validate() != nil:
			return clierr.Usagef("--keep-used %s: must be 0, or 1 hour to 100 years", textinput.FormatDuration(*keepUsed))
		case gallery.RetentionPolicy{MaxAge: *maxAge}.Validate() != nil:
			return clierr.Usagef("--max-age %s: must be 0, or 1 hour to 100 years", textinput.FormatDuration(*maxAge))
		}
		periods, err := parseReleasePeriods(*keepReleased, f.Changed("keep-released"))
		if err != nil {
			return err
		}

		edit := func(policy v1.RetentionPolicy) v1.RetentionPolicy {
			if f.Changed("keep") {
				policy.Keep = *keep
			}
			if f.Changed("max-versions") {
				policy.MaxVersions = *maxVersions
			}
			if f.Changed("max-age") {
				policy.MaxAgeSeconds = int64(*maxAge / time.Second)
			}
			if f.Changed("keep-used") {
				policy.KeepUsedSeconds = int64(*keepUsed / time.Second)
			}
			if len(periods) > 0 {
				policy.KeepReleasedSeconds = mergeReleasePeriods(policy, periods)
			}
			return policy
		}
		if !*dryRun {
			retention, err := updateRetention(env.UI, cmd, cl, n, edit)
			return printRetention(env.UI, retention, err)
		}

		current, err := cl.Retention(cmd.Context(), n[0], n[1])
		if err != nil {
			return err
		}
		policy := edit(current.Policy)
		err = env.UI.PrintDryRunIfAny(client.DryRun(cmd.Context(), func(ctx context.Context) error {
			_, err := cl.PutRetentionIf(ctx, n[0], n[1], policy, client.Precondition{})
			return err
		}))
		if err != nil {
			return err
		}
		retention, err := cl.PreviewRetention(cmd.Context(), n[0], n[1], policy)
		return printRetention(env.UI, retention, err)
	})
	return cmd
}

// parseReleasePeriods reads the values of --keep-released as seconds by channel.
func parseReleasePeriods(values []string, given bool) (map[string]int64, error) {
	if given && len(values) == 0 {
		values = []string{""}
	}
	periods := map[string]int64{}
	for _, value := range values {
		channel, text, _ := strings.Cut(value, "=")
		_, nameErr := gallery.ParseChannelName(channel)
		period, periodErr := textinput.ParseDuration(text)
		_, repeated := periods[channel]
		switch {
		case nameErr != nil || periodErr != nil:
			return nil, clierr.Usagef("--keep-released %.100q: must be CHANNEL=PERIOD, such as stable=365d", value)
		case period != 0 && (period < gallery.MinRetentionAge || period > gallery.MaxRetentionAge):
			return nil, clierr.Usagef("--keep-released %.100q: the period must be 0, or 1 hour to 100 years", value)
		case repeated:
			return nil, clierr.Usagef("--keep-released: channel %s is named twice; give it one period", channel)
		}
		periods[channel] = int64(period / time.Second)
	}
	return periods, nil
}

// mergeReleasePeriods returns the periods of a policy with some changed. A period of 0 removes its channel.
func mergeReleasePeriods(policy v1.RetentionPolicy, changed map[string]int64) *map[string]int64 {
	periods := map[string]int64{}
	if policy.KeepReleasedSeconds != nil {
		maps.Copy(periods, *policy.KeepReleasedSeconds)
	}
	maps.Copy(periods, changed)
	maps.DeleteFunc(periods, func(_ string, seconds int64) bool { return seconds == 0 })
	return &periods
}

// updateRetention stores an edited policy without losing the rules that others set meanwhile. The definition's etag
// covers the policy, so it is read first.
func updateRetention(ui *output.Printer, cmd *cobra.Command, cl *client.Client, n []string,
	edit func(v1.RetentionPolicy) v1.RetentionPolicy) (stored v1.Retention, err error) {
	ctx := cmd.Context()
	var confirmed *v1.RetentionPolicy
	err = conditional.Retry(func() error {
		definition, err := cl.Image(ctx, n[0], n[1])
		if err != nil && !errors.Is(err, gallery.ErrForbidden) {
			return err
		}
		current, err := cl.Retention(ctx, n[0], n[1])
		if err != nil {
			return err
		}
		if definition.ETag == "" {
			ui.Warnf("you may not read the definition %s/%s, so a rule that someone sets at this moment can be lost",
				n[0], n[1])
		}
		policy := edit(current.Policy)
		if !reflect.DeepEqual(confirmed, &policy) {
			if err := confirmRetention(ui, cmd, cl, n, policy); err != nil {
				return err
			}
			confirmed = &policy
		}
		stored, err = cl.PutRetentionIf(ctx, n[0], n[1], policy, client.Precondition{IfMatch: definition.ETag})
		return err
	})
	return stored, err
}

// confirmRetention asks before a policy that deletes existing versions is stored.
func confirmRetention(ui *output.Printer, cmd *cobra.Command, cl *client.Client, n []string, policy v1.RetentionPolicy) error {
	if !ui.Prompts(cmd) {
		return nil
	}
	preview, err := cl.PreviewRetention(cmd.Context(), n[0], n[1], policy)
	var deleted []string
	begin := "Within a minute"
	for _, d := range preview.Versions {
		if d.Blocked == string(gallery.RetentionDelete) {
			begin = "Once it is no longer blocked"
		} else if d.Action != string(gallery.RetentionDelete) {
			continue
		}
		deleted = append(deleted, d.Version)
	}
	if err != nil || len(deleted) == 0 {
		return err
	}
	return ui.Confirm(cmd, fmt.Sprintf("%s, this policy deletes %d of the versions of %s/%s (%s). Store it?",
		begin, len(deleted), n[0], n[1], describe.Abbreviate(deleted)))
}

func printRetention(ui *output.Printer, r v1.Retention, err error) error {
	if err != nil {
		return err
	}
	if p := r.Policy; p == (v1.RetentionPolicy{}) {
		fmt.Fprintln(ui.Err, "policy: none")
	} else {
		fmt.Fprintf(ui.Err, "policy: --keep %d --max-versions %d --max-age %s", p.Keep, p.MaxVersions,
			textinput.FormatDuration(time.Duration(p.MaxAgeSeconds)*time.Second))
		if p.KeepUsedSeconds > 0 {
			fmt.Fprintf(ui.Err, " --keep-used %s", textinput.FormatDuration(time.Duration(p.KeepUsedSeconds)*time.Second))
		}
		released := *mergeReleasePeriods(p, nil)
		for _, channel := range slices.Sorted(maps.Keys(released)) {
			fmt.Fprintf(ui.Err, " --keep-released %s=%s", printable.Line(channel),
				textinput.FormatDuration(time.Duration(released[channel])*time.Second))
		}
		fmt.Fprintln(ui.Err)
		deletes := p.MaxVersions > 0 || p.MaxAgeSeconds > 0
		if p.KeepUsedSeconds > 0 && p.Keep == 0 && !deletes {
			fmt.Fprintln(ui.Err, "warning: --keep-used only spares versions; it has no effect without --keep, --max-versions or --max-age")
		}
		if len(released) > 0 && !deletes {
			fmt.Fprintln(ui.Err, "warning: --keep-released only spares versions; it has no effect without --max-versions or --max-age")
		}
		if p.MaxVersions == 1 {
			fmt.Fprintln(ui.Err, "warning: --max-versions 1 leaves no version to fall back to if latest is revoked")
		}
	}
	t := output.Table{Head: []string{"VERSION", "PUBLISHED", "ACTION", "REASON"}}
	for _, d := range r.Versions {
		t.Add(d.Version, printable.Time(d.Published), d.Action, d.Reason)
	}
	return ui.Print(r, t)
}
