package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/follow"
	"loggia/cmd/loggia/workflow/signing"
	"loggia/cmd/loggia/workflow/userdir"
	"loggia/internal/textinput"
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
	case !invalidVersion(number):
		return clierr.Usagef("--follow: the version must be latest or a channel, not %q", number)
	case out == stdio || isDevice(out):
		return clierr.Usagef("--follow: the output %s must be a regular file, so that it can be replaced atomically", out)
	case o.interval < time.Second:
		return clierr.Usagef("--interval %s: must be at least 1s", o.interval)
	}
	return nil
}

// follow keeps the output of a pull at the latest version of an image until ctx ends.
func (c pullCommands) follow(ctx context.Context, cl *client.Client, n []string, region string, target pulling, flags followFlags) error {
	as := target.as
	format := fmt.Sprintf("%s compress=%t round-up=%t", as.format, as.compress, as.roundUp)
	if target.verify.enabled() {
		format += " signed" // a file from a run without keys is pulled again
	}
	o := follow.Options{
		Client: cl, Name: follow.Name{Gallery: n[0], Image: n[1], Version: n[2], Region: region},
		File: target.out, Format: format, Interval: flags.interval, HookTimeout: flags.hookTimeout, Log: c.err,
		Select: func(ctx context.Context, v v1.Version) (v1.Disk, error) {
			if err := target.verify.verifyVersion(ctx, cl, n, v, io.Discard); err != nil {
				return v1.Disk{}, err
			}
			return findDisk(v, target.disk)
		},
		Install: func(ctx context.Context, v v1.Version, first bool) error { return c.replace(ctx, cl, v, target, first) },
		Fatal: func(err error) bool {
			return exitCode(err) == exitUsage || exitCode(err) == exitDenied || errors.Is(err, signing.ErrUntrusted)
		},
		Warn: func(err error) {
			fmt.Fprintf(c.err, "%swarning: %s; retrying in %s\n", journalPrefix(c.err, slog.LevelWarn), errorText(err), textinput.FormatDuration(flags.interval))
		},
	}
	if flags.hook != "" {
		o.Hook = follow.ShellHook(flags.hook, target.out, c.out, c.err)
	}
	return follow.Run(ctx, o)
}

// replace pulls a version over the current output, which serves as the seed if it is readable. --seed applies only to
// the first pull.
func (c pullCommands) replace(ctx context.Context, cl *client.Client, v v1.Version, q pulling, first bool) error {
	if q.seed == "" || !first {
		flags := imageFlags{asIs: true}
		if current, err := c.openImage(ctx, q.out, flags, q.disk); err == nil {
			current.Close()
			q.seed, q.seedFlags = q.out, flags
		}
	}
	return c.pull(ctx, cl, v, q)
}

// resolveForHost looks up a version that this machine will use. It refuses older state than an earlier command has seen.
func resolveForHost(ctx context.Context, cl *client.Client, n []string, region string) (v1.Version, error) {
	dir, err := userdir.State()
	if err == nil {
		dir = filepath.Join(dir, "seen")
	}
	return follow.Resolve(ctx, cl, follow.Name{Gallery: n[0], Image: n[1], Version: n[2], Region: region}, dir)
}
