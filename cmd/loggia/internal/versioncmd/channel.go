package versioncmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

func Channel(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "channel",
		Short:   "Release versions through channels such as stable",
		GroupID: cli.GroupRelease,
		Long: `A channel is a name that you move from version to version. GALLERY/IMAGE/CHANNEL works wherever latest does.
For an application, write GALLERY/@APP in these commands.`,
	}
	cmd.AddCommand(channelSet(env), channelList(env), channelHistory(env), channelRollback(env), channelDelete(env))
	return cmd
}

// onChannel is like cli.Env.CallWithName for a command whose first argument is GALLERY/IMAGE/CHANNEL.
func onChannel(env *cli.Env, run cli.Action) func(*cobra.Command, []string) error {
	return env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := param.SplitName(args[0], 3)
		if err != nil {
			return clierr.Usagef("%.200q: must be GALLERY/IMAGE/CHANNEL, such as prod/debian/stable", args[0])
		}
		if _, err := gallery.ParseChannelName(n[2]); err != nil {
			return err
		}
		return run(cmd, cl, n)
	})
}

func addChannelETagFlag(cmd *cobra.Command) *client.Precondition {
	var p client.Precondition
	cmd.Flags().StringVar(&p.IfMatch, "if-match", "", "fail with exit code 5 unless the channel has this etag")
	return &p
}

func addReasonFlag(cmd *cobra.Command, reason *string) {
	cmd.Flags().StringVar(reason, "reason", "", "why, for the channel's history and the activity log; one line of up to 256 bytes")
}

func channelSet(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set GALLERY/IMAGE/CHANNEL [VERSION]",
		Short: "Create a channel, or move it to a version",
		Long: `Each region keeps serving the channel's previous version until the new one is complete there.
VERSION may be latest or another channel, which is resolved once, in the connected node's region.
A move aborts the channel's rollout. Without VERSION, only --require-key and --require-channel are changed.`,
		Args: cobra.RangeArgs(1, 2),
		Example: `  loggia channel set prod/debian/stable 1.2.0 --regions east
  loggia channel set prod/debian/stable 1.2.0
  loggia channel set prod/debian/stable --require-channel staging`,
	}

	var request v1.ChannelRequest
	cmd.Flags().StringSliceVar(&request.Regions, "regions", nil, "move the channel only in these regions (default: all)")
	addReasonFlag(cmd, &request.Reason)
	keyFile := cmd.Flags().String("require-key", "", "PEM file with the public key that must have signed each version, or none")
	source := cmd.Flags().String("require-channel", "", "channel that must have served each new version and not rolled it back, or none")
	precondition := addChannelETagFlag(cmd)

	cmd.RunE = onChannel(env, func(cmd *cobra.Command, cl *client.Client, n []string) (err error) {
		if cmd.Flags().Changed("require-key") {
			if request.RequiredKey, err = readRequiredKey(*keyFile); err != nil {
				return err
			}
		}
		if cmd.Flags().Changed("require-channel") {
			if request.RequiredChannel, err = parseRequiredChannel(n[2], *source); err != nil {
				return err
			}
		}
		if cmd.Flags().NArg() == 2 {
			if request.Version, err = versionNumber(cmd, cl, n, cmd.Flags().Arg(1)); err != nil {
				return err
			}
		} else if request.RequiredKey == nil && request.RequiredChannel == nil || len(request.Regions) > 0 {
			return clierr.Usagef("VERSION is required\nUsage: %s", cmd.UseLine())
		}

		existing, listErr := complete.ChannelNames(cmd.Context(), cl, n[0], n[1])
		channel, err := cl.SetChannel(cmd.Context(), n[0], n[1], n[2], request, *precondition)
		if err != nil {
			return err
		}

		if listErr == nil { // the caller may be allowed only to move channels
			reportNewChannel(env.UI, channel, existing)
			if request.RequiredChannel != nil && channel.RequiredChannel != "" && !slices.Contains(existing, *source) {
				env.UI.Warnf("%s/%s has no channel %s; until it has, %s takes no new version", n[0], n[1], *source, n[2])
			}
		}
		if channel.AbortedRollout != "" {
			env.UI.Warnf("this aborted the rollout of %s", channel.AbortedRollout)
		}
		if request.Version != "" {
			defer describe.WarnOfFailingHosts(cmd.Context(), env.UI, cl, n[0], n[1], request.Version)
		}
		return env.UI.Print(channel, channelTable(channel))
	})
	return cmd
}

// parseRequiredChannel reads the value of --require-channel for the channel of.
func parseRequiredChannel(of, value string) (*string, error) {
	if value == "none" {
		return new(""), nil
	}
	if value == "" || gallery.CheckRequiredChannel(gallery.ChannelName(of), gallery.ChannelName(value)) != nil {
		return nil, clierr.Usagef("--require-channel %.80q: must be the name of another channel, such as staging, or none", value)
	}
	return &value, nil
}

func readRequiredKey(file string) (*string, error) {
	if file == "none" {
		return new(""), nil
	}
	text, err := textinput.ReadFile(file)
	switch {
	case err != nil:
		return nil, clierr.Usagef("--require-key: %w", err)
	case len(text) == 0 || strings.Contains(string(text), "PRIVATE KEY"): // never send a private key
		return nil, clierr.Usagef("--require-key: %s must hold a PEM public key and no private key", file)
	}
	return new(string(text)), nil
}

// versionNumber resolves "latest" or a channel of the image n[0]/n[1]. A number needs no request.
func versionNumber(cmd *cobra.Command, cl *client.Client, n []string, version string) (string, error) {
	selector, err := gallery.ParseSelector(version)
	if err != nil {
		return "", clierr.Usagef("VERSION %.80q: must be a number such as 1.2.0, latest, or a channel", version)
	}
	if selector.Number != nil {
		return version, nil
	}
	v, err := cl.Version(cmd.Context(), n[0], n[1], version, "")
	return v.Name, err
}

func channelList(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list [GALLERY[/IMAGE]]",
		Short:   "Show the version of each channel in each region",
		Long:    "Show the version of each channel in each region.\n" + imagesHelp,
		Args:    cobra.MaximumNArgs(1),
		Example: "  loggia channel list prod/debian\n  loggia channel list",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		set, err := parseImageSet(env, args)
		if err != nil {
			return err
		}
		all, err := listEach(cmd.Context(), env.UI, cl, set, func(ctx context.Context, g, i string) ([]v1.Channel, error) {
			channels, err := cl.Channels(ctx, g, i)
			return channels.Value, err
		})
		return output.PrintAll(env.UI, channelTable, all, err)
	})
	return cmd
}

func channelTable(channels ...v1.Channel) output.Table {
	t := output.Table{Head: []string{"CHANNEL", "REGION", "VERSION", "PREVIOUS", "NOTE"},
		Secondary: []string{"NOTE", "PREVIOUS"}}
	for _, channel := range channels {
		for _, r := range channel.Regions {
			var notes []string
			if r.Revoked != "" {
				notes = append(notes, "skips the revoked "+r.Revoked)
			}
			if r.NotTargeted {
				notes = append(notes, r.Pending+" is not replicated to this region")
			} else if r.Pending != "" {
				notes = append(notes, "waiting for "+r.Pending)
			}
			if rollout := channel.Rollout; rollout != nil {
				notes = append(notes, "the rollout of "+rollout.Version+" is "+rollout.State)
			}
			if channel.RequiredKey != "" {
				notes = append(notes, "requires a signature")
			}
			if channel.RequiredChannel != "" {
				notes = append(notes, "requires channel "+channel.RequiredChannel)
			}
			t.Add(channel.Gallery+"/"+channel.Image+"/"+channel.Name, r.Name, printable.Dash(r.Version),
				printable.Dash(r.Previous), printable.Dash(strings.Join(notes, "; ")))
		}
	}
	return t
}

func channelHistory(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "history GALLERY/IMAGE/CHANNEL",
		Short: "List who moved a channel and why, newest first",
		Long: `List the last 100 moves of a channel, newest first, with the rollouts that were halted or aborted. A rollout that has
completed is a set by the one who started it. For earlier moves, run loggia activity GALLERY/IMAGE/CHANNEL.`,
		Args:    cobra.ExactArgs(1),
		Example: "  loggia channel history prod/debian/stable",
		RunE: onChannel(env, func(cmd *cobra.Command, cl *client.Client, n []string) error {
			moves, err := cl.ChannelHistoryWithRollouts(cmd.Context(), n[0], n[1], n[2])
			if err != nil {
				return err
			}
			return env.UI.Print(moves.Value, historyTable(moves.Value))
		}),
	}
}

func historyTable(moves []v1.ChannelMove) output.Table {
	t := output.Table{Head: []string{"TIME", "ACTION", "VERSION", "REGIONS", "BY", "REASON"}}
	for _, m := range moves {
		action := m.Action
		switch gallery.ChannelAction(action) {
		case gallery.ChannelActionRollback:
			action += " from"
		case gallery.ChannelActionStart, gallery.ChannelActionHalt, gallery.ChannelActionAbort:
			action += " rollout"
		}
		reason := m.Reason
		if m.Cause != "" && m.Cause != string(gallery.RolloutByRequest) {
			reason = strings.TrimSpace("(" + m.Cause + ") " + reason)
		}
		t.Add(printable.Time(m.Time), action, m.Version, cmp.Or(strings.Join(m.Regions, ","), "all"),
			cmp.Or(m.ByName, m.By, "-"), printable.Dash(reason))
	}
	return t
}

func channelRollback(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rollback GALLERY/IMAGE/CHANNEL",
		Short: "Move a channel back to its previous version",
		Long: `Take the version that was set last off the channel, in every region that it has reached. With --regions, move each
of those regions back by one version. Run the command again to go back further.

If that version is revoked, the channel has already fallen back. The rollback then only takes the revoked version
off the channel, and warns that hosts keep their version. If the channel has a rollout, the rollback only aborts that.

After a rollout was aborted, a rollback would remove the version before it. It therefore exits with 5 without --from,
until the channel's next move. In scripts, always pass --from, which is safe to repeat.`,
		Args:    cobra.ExactArgs(1),
		Example: "  loggia channel rollback prod/debian/stable --from 1.2.0",
	}
	var request v1.ChannelRollback
	cmd.Flags().StringSliceVar(&request.Regions, "regions", nil, "move the channel only in these regions")
	addReasonFlag(cmd, &request.Reason)
	precondition := addChannelETagFlag(cmd)
	from := cmd.Flags().String("from", "", "change nothing unless the channel serves or rolls out this version")
	output.AddYesFlag(cmd)
	_ = cmd.Flags().MarkDeprecated("yes", "a rollback never asks; after an aborted rollout, use --from") // the flag exists
	cmd.RunE = onChannel(env, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		if number, err := gallery.ParseVersion(*from); err == nil {
			*from = number.String()
		} else if cmd.Flags().Changed("from") {
			return clierr.Usagef("--from %.80q: must be a number such as 1.2.0", *from)
		}
		err := rollBack(cmd, env.UI, cl, n, *from, request, *precondition)
		if errors.Is(err, gallery.ErrPrecondition) && precondition.IfMatch == "" { // a rollout may just have ended
			err = rollBack(cmd, env.UI, cl, n, *from, request, *precondition)
		}
		return err
	})
	return cmd
}

func rollBack(cmd *cobra.Command, ui *output.Printer, cl *client.Client, n []string, from string, request v1.ChannelRollback,
	p client.Precondition) error {
	before, err := cl.Channel(cmd.Context(), n[0], n[1], n[2])
	switch {
	case from == "" && before.UndoneRollout != "":
		return &gallery.Error{
			Kind:     gallery.ErrConflict,
			Resource: strings.Join(n, "/"),
			Message: fmt.Sprintf("the rollout of %s is already aborted, so a rollback would remove the version before it; "+
				"to do that, name that version with --from (see loggia channel list)", before.UndoneRollout),
		}
	case from == "": // the caller may be allowed only to move the channel
	case err != nil:
		return err
	case before.Rollout == nil || before.Rollout.Version != from:
		regions, err := regionsToLeave(before, from, request.Regions)
		if err != nil {
			return err
		} else if len(regions) == 0 {
			ui.Warnf("nothing was changed: %s neither serves nor rolls out %s in %s", strings.Join(n, "/"), from,
				cmp.Or(strings.Join(request.Regions, ", "), "any region"))
			return ui.Print(before, channelTable(before))
		} else if len(regions) < len(before.Regions) {
			request.Regions = regions
		}
	}

	if from != "" || before.Rollout != nil {
		p.IfMatch = cmp.Or(p.IfMatch, before.ETag)
	}
	channel, err := cl.RollbackChannel(cmd.Context(), n[0], n[1], n[2], request, p)
	if err != nil {
		return err
	}

	warnings := rollbackWarnings(before, channel)
	if channel.AbortedRollout != "" {
		aborted, _ := cl.WaveRollout(cmd.Context(), n[0], n[1], n[2]) // only for its warnings
		warnings = append(warnings, aborted.Warnings...)
	}
	for _, warning := range warnings {
		ui.Warn(warning)
	}
	return ui.Print(channel, channelTable(channel))
}

// regionsToLeave returns the regions in which a channel must be rolled back to withdraw a version: those that serve the
// version or are moving to it. If selected is not empty, only those regions are considered. It fails if one of the
// regions has a later release, because a rollback would undo that release instead.
func regionsToLeave(c v1.Channel, version string, selected []string) (regions []string, _ error) {
	var candidates []v1.ChannelRegion
	for _, name := range selected {
		i := slices.IndexFunc(c.Regions, func(r v1.ChannelRegion) bool { return r.Name == string(gallery.NormalizeRegion(name)) })
		if i < 0 {
			return nil, clierr.Usagef("--regions: no region %.80q in this cluster; see loggia channel list", name)
		}
		candidates = append(candidates, c.Regions[i])
	}
	for _, r := range c.Regions {
		if r.Version != version && r.Pending != version || candidates != nil && !slices.Contains(candidates, r) {
			continue
		}
		last := cmp.Or(r.Revoked, r.Pending, r.Version)
		if c.Rollout != nil {
			last = c.Rollout.Version
		}
		if last != version {
			return nil, &gallery.Error{
				Kind: gallery.ErrConflict,
				Message: fmt.Sprintf("%s was released after %s in %s, and a rollback "+
					"undoes only the last release; roll back without --from first, or use loggia channel set", last, version, r.Name),
			}
		}
		regions = append(regions, r.Name)
	}
	return regions, nil
}

func channelDelete(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "delete GALLERY/IMAGE/CHANNEL",
		Aliases: []string{"remove"},
		Short:   "Delete a channel; its versions remain",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia channel delete prod/debian/beta",
	}
	precondition := addChannelETagFlag(cmd)
	cmd.RunE = onChannel(env, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		return cl.DeleteChannel(cmd.Context(), n[0], n[1], n[2], *precondition)
	})
	return cmd
}

// reportNewChannel says that channel set created a channel, because a typo would otherwise look like a release.
func reportNewChannel(ui *output.Printer, channel v1.Channel, existing []string) {
	if slices.Contains(existing, channel.Name) {
		return
	}
	image := channel.Gallery + "/" + channel.Image
	ui.Notef("created channel %s/%s", image, channel.Name)
	if similar := lookup.Nearest(channel.Name, existing); similar != "" {
		ui.Warnf("did you mean %s/%s? It has not moved; remove the new channel with loggia channel delete %s/%s",
			image, similar, image, channel.Name)
	}
}

// rollbackWarnings names the regions in which a rollback took effect without changing what hosts get.
func rollbackWarnings(before, after v1.Channel) (warnings []string) {
	if after.AbortedRollout != "" {
		return []string{"this only aborted the rollout of " + after.AbortedRollout +
			", in all regions; its hosts return to the channel's version. Roll back again to leave that version too"}
	}

	type outcome struct{ version, why string }
	var outcomes []outcome
	regions := map[outcome][]string{}
	unchanged := slices.Equal(before.Regions, after.Regions)
	for _, was := range before.Regions {
		i := slices.IndexFunc(after.Regions, func(r v1.ChannelRegion) bool { return r.Name == was.Name })
		if i < 0 || was.Version == "" || after.Regions[i].Version != was.Version {
			continue
		}

		now := after.Regions[i]
		o := outcome{version: was.Version}
		switch {
		case was.Revoked != "" && now.Revoked != was.Revoked:
			o.why = "only removed the revoked " + was.Revoked
		case was.Pending != "" && now.Pending != was.Pending:
			o.why = "only canceled the move to " + was.Pending
		case unchanged:
			o.why = "removed a version that was not being served"
		default:
			continue
		}
		if now.Pending == "" && now.Previous != "" {
			o.why += "; roll back again to go to " + now.Previous
		}

		if regions[o] == nil {
			outcomes = append(outcomes, o)
		}
		regions[o] = append(regions[o], was.Name)
	}

	for _, o := range outcomes {
		warnings = append(warnings,
			fmt.Sprintf("hosts in %s still get %s: the rollback %s", printable.Abridge(regions[o], 5), o.version, o.why))
	}
	return warnings
}
