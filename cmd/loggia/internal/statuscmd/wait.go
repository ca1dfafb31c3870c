package statuscmd

import (
	"cmp"
	"context"
	"math"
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
	"loggia/cmd/loggia/workflow/replication"
	"loggia/internal/clierr"
	"loggia/internal/textinput"
)

// ParseWait parses --wait. The zero goal means that the command does not wait.
func ParseWait(s string) (replication.Goal, error) {
	if s == "none" {
		return replication.Goal{}, nil
	}
	return parseGoal("--wait", s)
}

func parseGoal(flag, s string) (replication.Goal, error) {
	switch s {
	case "local":
		return replication.Goal{Home: true}, nil
	case "all":
		return replication.Goal{All: true}, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		return replication.Goal{}, clierr.Usagef("%s: %q: must be local, all or a number of regions", flag, s)
	}
	return replication.Goal{Count: n}, nil
}

func Wait(env *cli.Env) *cobra.Command {
	var target string
	var timeout time.Duration
	var throughFailures bool
	cmd := &cobra.Command{
		Use:   "wait GALLERY/IMAGE/VERSION",
		Short: "Wait until a version is replicated, or installed on hosts",
		Args:  cobra.ExactArgs(1),
		Long: `Wait until a version is replicated, showing progress.

The exit code is 6 if a region has failed and all others are done, or if an awaited region is removed from the
version. Failed regions keep retrying, and --through-failures waits for them. Interrupting the wait does not stop
replication.

With --hosts, wait until the hosts that follow a channel have its version and no revoked one. The exit code is 6 if a
host fails or cannot get the version in its region, if the channel moves again, or if its version is not --version.
It is 3 if no host matches. Hosts that are offline when the wait begins are left out, unless they have the version or
return. If the regions have different versions, --percent applies to each version. Pinned hosts are left out.
If the channel has a rollout, the command first waits for its end, and exits with 6 if it halts or is aborted.
After an abort, it exits with 6 until the channel's next move, unless --version names the old version.`,
		Example: "  loggia wait prod/debian/stable --hosts --version 1.2.0 --label ring=canary --timeout 1h",
	}
	f := cmd.Flags()
	f.StringVar(&target, "for", "all", "local (the home region), a number of regions, or all")
	f.DurationVar(&timeout, "timeout", 0, "give up after this long (exit 6)")
	f.BoolVar(&throughFailures, "through-failures", false, "keep waiting while failed regions or hosts retry")
	var hosts hostGoal
	hosts.addFlags(cmd)
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		g, err := parseGoal("--for", target)
		labels, labelErr := input.Labels(cmd, "label")
		if err = cmp.Or(err, hosts.check(cmd, n[2]), labelErr); err != nil {
			return err
		}
		ctx, cancel := WithTimeout(cmd.Context(), timeout)
		defer cancel()
		if hosts.enabled {
			if throughFailures {
				hosts.maxFailed = math.MaxInt
			}
			return waitForHosts(ctx, env.UI, cl, v1.HostQuery{Image: strings.Join(n, "/"), Labels: labels}, hosts)
		}
		v, err := cl.Version(ctx, n[0], n[1], n[2], "")
		if err != nil {
			return err
		}
		s, err := replication.Wait(ctx, cl, v, g, replication.Options{Log: env.UI, ThroughFailures: throughFailures})
		if err != nil {
			return err
		}
		warnIfWithheld(env.UI, s)
		if !env.UI.PrintsTables() {
			return env.UI.Print(s, output.Table{})
		}
		return nil
	})
	return cmd
}

// WithTimeout applies the --timeout of a wait, if it is set.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, timeout, someFailed("timed out after "+textinput.FormatDuration(timeout)))
}

// WaitAndPrint waits until a version that was written meets the goal, and prints it.
func WaitAndPrint(ctx context.Context, ui *output.Printer, cl *client.Client, v v1.Version, g replication.Goal) error {
	output.PrintWarnings(ui.Err, v.Warnings)
	if g.Waits() {
		if _, err := replication.Wait(ctx, cl, v, g, replication.Options{Log: ui}); err != nil {
			return err
		}
		var err error
		if v, err = cl.Version(ctx, v.Gallery, v.Image, v.Name, ""); err != nil {
			return err
		}
	}
	return ui.Print(v, describe.VersionTable(v))
}
