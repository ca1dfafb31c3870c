package pullcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"loggia/agent/follow"
	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/journal"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/download"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/logqueue"
	"loggia/internal/textinput"
	"loggia/transfer/pull"
)

type followFlags struct {
	enabled  bool
	hook     string
	interval time.Duration

	hookTimeout time.Duration
}

func (o *followFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.enabled, "follow", false, "keep running, and replace the file whenever latest or the channel moves")
	f.StringVar(&o.hook, "exec", "", "with --follow: shell command to run after each update, with LOGGIA_FILE and LOGGIA_VERSION set")
	f.DurationVar(&o.hookTimeout, "exec-timeout", 0,
		"kill the --exec command after this long, and retry (default: after 1h, and only once the version has changed)")
	f.DurationVar(&o.interval, "interval", 30*time.Second, "with --follow: time between checks, at least 1s")
}

func (o *followFlags) check(cmd *cobra.Command, number, out string) error {
	switch {
	case !o.enabled && (cmd.Flags().Changed("exec") || cmd.Flags().Changed("interval")):
		return clierr.Usagef("--exec and --interval need --follow")
	case cmd.Flags().Changed("exec-timeout") && o.hook == "":
		return clierr.Usagef("--exec-timeout needs --follow and --exec")
	case cmd.Flags().Changed("exec-timeout") && o.hookTimeout < time.Second:
		return clierr.Usagef("--exec-timeout %s: must be at least 1s", o.hookTimeout)
	case !o.enabled:
	case !param.InvalidVersion(number):
		return clierr.Usagef("--follow: the version must be latest or a channel, not %q", number)
	case out == imagefile.Stdio || imagefile.IsDevice(out):
		return clierr.Usagef("--follow: the output %s must be a regular file, so that it can be replaced atomically", out)
	case o.interval < time.Second:
		return clierr.Usagef("--interval %s: must be at least 1s", o.interval)
	}
	return nil
}

// followVersion keeps the output of a pull at the version that latest or a channel resolves to, until ctx ends.
// It passes the result of each pull through report.
func followVersion(ctx context.Context, ui *output.Printer, cl *client.Client, target download.Request,
	flags followFlags, report func(v1.Version, pull.Progress, error) error) error {
	n, as := target.Name, target.Format
	format := fmt.Sprintf("%s compress=%t round-up=%t", as.Format, as.Compress, as.RoundUp)
	if as.Mode != 0 {
		format += " " + as.Mode.String()
	}
	if target.Trust.Enabled() {
		format += " signed" // a file from a run without keys is pulled again
	}

	o := follow.Options{
		Client:      cl,
		Name:        follow.Name{Gallery: n[0], Image: n[1], Version: n[2], Region: target.Region},
		File:        target.Out,
		Format:      format,
		Interval:    flags.interval,
		HookTimeout: flags.hookTimeout,
		Log:         ui.Err,
		Select: func(ctx context.Context, v v1.Version) (v1.Disk, error) {
			if err := target.Trust.VerifyVersion(ctx, cl, n, v, io.Discard); err != nil {
				return v1.Disk{}, err
			}
			return param.FindDisk(v, target.Disk)
		},
		Install: func(ctx context.Context, v v1.Version, first bool) error {
			done, err := replaceOutput(ctx, ui, cl, v, target.Options, first)
			return report(v, done, err)
		},
		Fatal: func(err error) bool {
			if imagefile.IsInUse(err) { // the file is replaced once it is free
				return false
			}
			closedOutput := errors.As(err, new(*fs.PathError)) && errors.Is(err, syscall.EPIPE) // the reader of --json has ended
			return closedOutput || exit.Code(err) == exit.Usage || exit.Code(err) == exit.Denied || errors.Is(err, signing.ErrUntrusted)
		},
		Warn: func(err error) {
			if errors.Is(err, follow.ErrForgotten) {
				fmt.Fprintf(ui.Err, "%swarning: %s\n", journal.Prefix(ui.Err, slog.LevelWarn), output.ErrorText(err))
				return
			}
			fmt.Fprintf(ui.Err, "%swarning: %s; retrying in %s\n", journal.Prefix(ui.Err, slog.LevelWarn),
				output.ErrorText(err), textinput.FormatDuration(flags.interval))
		},
	}

	if flags.hook != "" {
		// The hook gets the real standard error instead of the queue, because a daemon that it starts may keep that open.
		o.Hook = follow.ShellHook(flags.hook, target.Out, ui.Out, logqueue.Unwrap(ui.Err))
	}
	return follow.Run(ctx, o)
}

// replaceOutput pulls a version over the current output, which serves as the seed if it is readable. --seed applies only to
// the first pull.
func replaceOutput(ctx context.Context, ui *output.Printer, cl *client.Client, v v1.Version, q download.Options,
	first bool) (pull.Progress, error) {
	if q.Seed == "" || !first {
		flags := imagefile.Input{AsIs: true}
		if current, err := imagefile.OpenSeed(ctx, ui, q.Out, flags, q.Disk); err == nil {
			current.Close()
			q.Seed = q.Out
			q.SeedInput = flags
		}
	}
	return download.Disk(ctx, ui, cl, v, q)
}
