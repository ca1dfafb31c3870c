package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/internal/cli/follow"
	"loggia/internal/cli/signing"
)

type followFlags struct {
	enabled  bool
	hook     string
	interval time.Duration
}

func (o *followFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.enabled, "follow", false, "keep running, and replace the file whenever latest or the channel moves")
	f.StringVar(&o.hook, "exec", "", "with --follow: shell command to run after each update, with LOGGIA_FILE and LOGGIA_VERSION set")
	f.DurationVar(&o.interval, "interval", 30*time.Second, "with --follow: time between checks, at least 1s")
}

func (o *followFlags) check(cmd *cobra.Command, number, out string) error {
	switch {
	case !o.enabled && (cmd.Flags().Changed("exec") || cmd.Flags().Changed("interval")):
		return usageError{errors.New("--exec and --interval need --follow")}
	case !o.enabled:
	case !invalidVersion(number):
		return usageError{fmt.Errorf("--follow: the version must be latest or a channel, not %q", number)}
	case out == stdio || isDevice(out):
		return usageError{fmt.Errorf("--follow: the output %s must be a regular file, so that it can be replaced atomically", out)}
	case o.interval < time.Second:
		return usageError{fmt.Errorf("--interval %s: must be at least 1s", o.interval)}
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
	return follow.Run(ctx, followedImage{c, cl, n, region, target}, follow.Options{
		File: target.out, Format: format,
		Hook: flags.hook, Interval: flags.interval, Stdout: c.out, Stderr: c.err,
		Fatal: func(err error) bool {
			return exitCode(err) == exitUsage || exitCode(err) == exitDenied || errors.Is(err, signing.ErrUntrusted)
		},
		Warn: func(err error) {
			fmt.Fprintf(c.err, "%swarning: %s; retrying in %s\n", journalPrefix(c.err, slog.LevelWarn), errorText(err), duration(flags.interval))
		},
	})
}

// followedImage implements follow.Source.
type followedImage struct {
	commands pullCommands
	cluster  *client.Client
	name     []string
	region   string
	target   pulling
}

func (f followedImage) Latest(ctx context.Context) (v1.Version, v1.Disk, error) {
	v, err := f.target.verify.resolve(ctx, f.cluster, f.name, f.region, io.Discard)
	if err != nil {
		if ctx.Err() != nil {
			f.cluster.Next()
		}
		return v, v1.Disk{}, err
	}
	d, err := findDisk(v, f.target.disk)
	return v, d, err
}

// Pull uses the current output as the seed if that is readable. --seed applies to the first pull only.
func (f followedImage) Pull(ctx context.Context, v v1.Version, first bool) error {
	q := f.target
	if q.seed == "" || !first {
		flags := imageFlags{asIs: true}
		if current, err := f.commands.openImage(ctx, q.out, flags, q.disk); err == nil {
			current.Close()
			q.seed, q.seedFlags = q.out, flags
		}
	}
	return f.commands.pull(ctx, f.cluster, v, q)
}
