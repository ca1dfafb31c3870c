package versioncmd

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/statuscmd"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Rollout(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "rollout",
		Short:   "Release a version to a channel's hosts in waves",
		GroupID: cli.GroupRelease,
		Long: `A rollout gives a version to a growing set of the hosts that follow a channel. Everyone else gets the old version until
the last wave is done; then the channel moves. The cluster drives it, and halts it if too many hosts fail.`,
	}
	cmd.AddCommand(rolloutStart(env), rolloutStatus(env), rolloutList(env), rolloutResume(env), rolloutPromote(env),
		rolloutPause(env), rolloutAbort(env))
	return cmd
}

func rolloutVerb(verb, short string) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " GALLERY/IMAGE/CHANNEL",
		Short:   short,
		Args:    cobra.ExactArgs(1),
		Example: "  loggia rollout " + verb + " prod/debian/stable",
	}
}

// runAndWait makes a command print the rollout that request returns, and adds --wait.
func runAndWait(env *cli.Env, cmd *cobra.Command, request func(cl *client.Client, n []string) (v1.WaveRollout, error)) *cobra.Command {
	wait := cmd.Flags().Bool("wait", false, "wait until the channel has moved; exit with 6 if the rollout halts or is aborted")
	timeout := cmd.Flags().Duration("timeout", 0, "with --wait: give up after this long (exit 6); the rollout continues")
	cmd.RunE = onChannel(env, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		if !*wait && cmd.Flags().Changed("timeout") {
			return clierr.Usagef("--timeout needs --wait")
		}
		r, err := request(cl, n)
		if err != nil {
			return err
		}
		if *wait {
			for _, warning := range r.Warnings {
				env.UI.Warn(warning)
			}
			ctx, cancel := statuscmd.WithTimeout(cmd.Context(), *timeout)
			defer cancel()
			if r, err = statuscmd.WaitForRollout(ctx, env.UI, cl, r.Channel, r.ID, r.Warnings...); err != nil {
				return err
			}
		}
		return printRollout(env.UI, r)
	})
	return cmd
}

func rolloutStart(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "start GALLERY/IMAGE/CHANNEL VERSION",
		Short: "Start a rollout",
		Args:  cobra.ExactArgs(2),
		Long: `A wave is a label or a cumulative percentage, and takes the hosts that are online when it starts. It is done when each of
them is ready or failed, and --soak has passed. One that goes offline counts as failed. If all hosts of the first wave
fail, or all of them that have a check, the rollout fails whatever --max-failed is.
VERSION may be latest or another channel, which is resolved once.`,
		Example: "  loggia rollout start prod/debian/stable 1.2.0 --waves ring=canary,10%,100% --max-failed 2 --soak 30m",
	}

	var request v1.WaveRolloutRequest
	f := cmd.Flags()
	f.StringSliceVar(&request.Waves, "waves", nil, "labels (KEY=VALUE) and percentages, ending with 100%"+input.RequiredSuffix)
	f.IntVar(&request.MaxFailed, "max-failed", 0, "stop if more hosts than this fail, in all waves together")
	soak := f.Duration("soak", 0, "how long each wave runs the version before the next step")
	deadline := f.Duration("deadline", 0, "fail if a wave takes longer, without soaks, pauses and waits for download windows")
	f.StringVar(&request.OnFailure, "on-failure", "halt", "halt, or abort to return to the old version")
	f.BoolVar(&request.DryRun, "dry-run", false, "list the waves, and change nothing")
	addReasonFlag(cmd, &request.Reason)
	precondition := addChannelETagFlag(cmd)

	return runAndWait(env, cmd, func(cl *client.Client, n []string) (r v1.WaveRollout, err error) {
		if wait, _ := f.GetBool("wait"); wait && request.DryRun {
			return r, clierr.Usagef("--dry-run and --wait cannot be used together")
		}
		if request.Version, err = versionNumber(cmd, cl, n, f.Arg(1)); err != nil {
			return r, err
		}
		request.Soak = soak.String()
		if *deadline != 0 {
			request.Deadline = deadline.String()
		}
		r, err = cl.StartRollout(cmd.Context(), n[0], n[1], n[2], request, *precondition)
		if err != nil || !request.DryRun {
			return r, err
		}
		result, err := client.DryRun(cmd.Context(), func(ctx context.Context) error {
			start := request
			start.DryRun = false
			_, err := cl.StartRollout(ctx, n[0], n[1], n[2], start, *precondition)
			return err
		})
		if err != nil {
			result.Warnings = r.Warnings
		}
		return r, env.UI.PrintDryRunIfAny(result, err)
	})
}

func rolloutStatus(env *cli.Env) *cobra.Command {
	cmd := rolloutVerb("status", "Show the waves of a channel's last rollout")
	cmd.Aliases = []string{"show"}
	return runAndWait(env, cmd, func(cl *client.Client, n []string) (v1.WaveRollout, error) {
		return cl.WaveRollout(cmd.Context(), n[0], n[1], n[2])
	})
}

func rolloutResume(env *cli.Env) *cobra.Command {
	cmd := rolloutVerb("resume", "Continue a paused or halted rollout")
	cmd.Long = "Continue a paused or halted rollout. A soak starts again. After a halt, only the hosts that still fail count."
	maxFailed := cmd.Flags().Int("max-failed", 0, "replace the number of hosts that may fail")
	return runAndWait(env, cmd, func(cl *client.Client, n []string) (v1.WaveRollout, error) {
		var request v1.RolloutResume
		if cmd.Flags().Changed("max-failed") {
			request.MaxFailed = maxFailed
		}
		return cl.ResumeRollout(cmd.Context(), n[0], n[1], n[2], request, client.Precondition{})
	})
}

func rolloutPromote(env *cli.Env) *cobra.Command {
	cmd := rolloutVerb("promote", "End the soak, and start the next wave")
	cmd.Long = `End the soak of the current wave, and start the next one. After the last wave, move the channel.
With --all, the last wave takes all remaining hosts at once, and the channel moves as soon as they are ready.

Failures still stop the rollout. The command exits with 5 if the rollout is halted or paused, or if its hosts are
still updating.`
	cmd.Example += "\n  loggia rollout promote prod/debian/stable --all --wait"
	var request v1.RolloutPromotion
	cmd.Flags().BoolVar(&request.All, "all", false, "start all remaining waves as one, without another soak")
	return runAndWait(env, cmd, func(cl *client.Client, n []string) (v1.WaveRollout, error) {
		return cl.PromoteRollout(cmd.Context(), n[0], n[1], n[2], request, client.Precondition{})
	})
}

func rolloutPause(env *cli.Env) *cobra.Command {
	cmd := rolloutVerb("pause", "Keep the version from the hosts that have not begun to install it")
	cmd.RunE = onChannel(env, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		r, err := cl.PauseRollout(cmd.Context(), n[0], n[1], n[2], client.Precondition{})
		if err != nil {
			return err
		}
		return printRollout(env.UI, r)
	})
	return cmd
}

func rolloutAbort(env *cli.Env) *cobra.Command {
	cmd := rolloutVerb("abort", "End a rollout, and return its hosts to the channel's version")
	var reason string
	addReasonFlag(cmd, &reason)
	cmd.RunE = onChannel(env, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		r, err := cl.AbortRolloutWithReason(cmd.Context(), n[0], n[1], n[2], reason, client.Precondition{})
		if err != nil {
			return err
		}
		return printRollout(env.UI, r)
	})
	return cmd
}

func rolloutList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the last rollout of each channel, the halted ones first",
		Args:    cobra.NoArgs,
		Example: "  loggia rollout list",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			rollouts, err := cl.WaveRollouts(cmd.Context())
			if err != nil {
				return err
			}
			t := output.Table{Head: []string{"CHANNEL", "VERSION", "STATE", "WAVE", "FAILED", "STARTED", "NOTE"},
				Secondary: []string{"NOTE"}}
			for _, r := range rollouts.Value {
				t.Add(r.Channel, r.Version, r.State, fmt.Sprintf("%d of %d", r.Wave, len(r.Waves)), strconv.Itoa(r.Failed),
					printable.Ago(r.Started, time.Now()), printable.Dash(r.Note))
			}
			return env.UI.Print(rollouts.Value, t)
		}),
	}
}

func printRollout(ui *output.Printer, r v1.WaveRollout) error {
	if r.State != v1.RolloutPlanned { // a dry run has printed them
		ui.WarnAll(r.Warnings)
	}

	var t output.Table
	t.Detail("Channel", r.Channel)
	t.Detail("Version", r.Version)
	t.Detail("State", r.State, r.Note)
	if !r.Started.IsZero() {
		t.Detail("Started", describe.TimeAndAuthor(r.Started, r.StartedByName, r.StartedBy))
	}
	t.Detail("Reason", r.Reason)
	t.Detail("Soak", r.Soak)
	t.Detail("Deadline", r.Deadline)
	t.Detail("Failures", append([]string{fmt.Sprintf("%d; the limit is %d", r.Failed, r.MaxFailed)}, statuscmd.FailureLines(r)...)...)
	if r.OnFailure == "abort" {
		t.Detail("On failure", "go back to the old version")
	}
	if r.Offline+r.Pinned > 0 {
		t.Detail("In no wave", fmt.Sprintf("%d offline, %d pinned", r.Offline, r.Pinned))
	} else if r.InNoWave > 0 {
		t.Detail("In no wave", fmt.Sprintf("%d of the channel's hosts", r.InNoWave))
	}

	if err := ui.Print(r, t); err != nil || !ui.PrintsTables() {
		return err
	}
	fmt.Fprintln(ui.Out)
	return ui.PrintTable(waveTable(r))
}

func waveTable(r v1.WaveRollout) output.Table {
	t := output.Table{Head: []string{"WAVE", "SELECTS", "STATE", "HOSTS", "READY", "UPDATING", "FAILED", "NAMES"},
		Secondary: []string{"NAMES"}}
	for i, w := range r.Waves {
		ready := "-"
		updating := "-"
		failed := "-"
		if !w.Started.IsZero() {
			failed = strconv.Itoa(w.Failed + w.Recovered)
			if r.State != v1.RolloutCompleted && r.State != v1.RolloutAborted {
				ready, updating = strconv.Itoa(w.Ready), strconv.Itoa(w.Updating)
			}
		}
		shown := w.Names[:min(len(w.Names), 5)]
		names := strings.Join(shown, ", ")
		if names != "" && w.Hosts > len(shown) {
			names += fmt.Sprintf(" and %d more", w.Hosts-len(shown))
		}
		t.Add(strconv.Itoa(i+1), w.Selects, w.State, strconv.Itoa(w.Hosts), ready, updating, failed, printable.Dash(names))
	}
	return t
}
