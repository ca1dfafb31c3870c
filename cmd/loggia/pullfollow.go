package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/internal/atomicfile"
	"loggia/internal/backoff"
	"loggia/internal/filelock"
	"loggia/internal/shell"
)

// pollTimeout limits one lookup of "latest".
const pollTimeout = time.Minute

type followFlags struct {
	enabled  bool
	hook     string
	interval time.Duration
}

func (o *followFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&o.enabled, "follow", false, "keep running, and replace the file whenever latest changes")
	f.StringVar(&o.hook, "exec", "", "with --follow: shell command to run after each update, with LOGGIA_FILE and LOGGIA_VERSION set")
	f.DurationVar(&o.interval, "interval", 30*time.Second, "with --follow: time between checks, at least 1s")
}

func (o *followFlags) check(cmd *cobra.Command, number, out string) error {
	switch {
	case !o.enabled && (cmd.Flags().Changed("exec") || cmd.Flags().Changed("interval")):
		return usageError{errors.New("--exec and --interval need --follow")}
	case !o.enabled:
	case number != "latest":
		return usageError{fmt.Errorf("--follow: the version must be latest, not %q", number)}
	case out == stdio || isDevice(out):
		return usageError{fmt.Errorf("--follow: the output %s must be a regular file, so that it can be replaced atomically", out)}
	case o.interval < time.Second:
		return usageError{fmt.Errorf("--interval %s: must be at least 1s", o.interval)}
	}
	return nil
}

// followState is stored beside the output, so that a restart repeats neither the pull nor a successful hook.
type followState struct {
	Content  string `json:"content"` // version, root and format
	Stamp    string `json:"stamp"`   // size and modification time of the output
	HookDone bool   `json:"hookDone"`
}

type follower struct {
	pullCommands
	followFlags
	cluster *client.Client
	name    []string
	region  string
	target  pulling
	state   followState
}

func (f *follower) sidecar(suffix string) string {
	dir, name := filepath.Split(f.target.out)
	return filepath.Join(dir, "."+name+".follow"+suffix)
}

// run keeps the output at "latest" until ctx ends. Only errors that point to a wrong command line stop it.
func (f *follower) run(ctx context.Context) error {
	lock, err := os.OpenFile(f.sidecar(".lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return usageError{fmt.Errorf("--output: %w", err)}
	}
	defer lock.Close()
	if locked, err := filelock.TryLock(lock); err != nil {
		return err
	} else if !locked {
		return usageError{fmt.Errorf("--output %s: another loggia pull --follow is updating this file", f.target.out)}
	}
	if saved, err := readSmall(f.sidecar(""), 1<<16); err == nil {
		_ = json.Unmarshal(saved, &f.state) // a corrupt state costs one more pull
	}
	for first := true; ; first = false {
		err := f.update(ctx)
		if code := exitCode(err); first && (code == exitUsage || code == exitDenied) {
			return err
		}
		if err != nil && ctx.Err() == nil {
			fmt.Fprintf(f.err, "warning: %s; retrying in %s\n", errorText(err), f.interval)
		}
		if backoff.Sleep(ctx, f.interval) != nil {
			return nil
		}
	}
}

func (f *follower) update(ctx context.Context) error {
	poll, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	v, err := f.cluster.Version(poll, f.name[0], f.name[1], f.name[2], f.region)
	if err != nil {
		if poll.Err() != nil {
			f.cluster.Next()
		}
		return err
	}
	d, err := findDisk(v, f.target.disk)
	if err != nil {
		return err
	}
	as := f.target.as
	content := fmt.Sprintf("%s %s %s compress=%t round-up=%t", v.Name, d.Root, as.format, as.compress, as.roundUp)
	if f.state.Content != content || f.state.Stamp != f.stamp() {
		if err := f.replace(ctx, v); err != nil {
			return err
		}
		fmt.Fprintf(f.err, "%s is now version %s\n", f.target.out, v.Name)
		if err := f.save(content, false); err != nil {
			return err
		}
	}
	if f.hook == "" || f.state.HookDone {
		return nil
	}
	hook := shell.Command(ctx, f.hook)
	hook.Env = append(os.Environ(), "LOGGIA_FILE="+f.target.out, "LOGGIA_VERSION="+v.Name)
	hook.Stdout, hook.Stderr = f.out, f.err
	if err := hook.Run(); err != nil {
		return fmt.Errorf("--exec failed for version %s: %w", v.Name, err)
	}
	return f.save(content, true) // with a new stamp, since the hook may customize or move the file
}

// replace pulls a version, with the current output as the seed if that is readable.
func (f *follower) replace(ctx context.Context, v v1.Version) error {
	q := f.target
	if q.seed == "" || f.state.Content != "" {
		flags := imageFlags{asIs: true}
		if current, err := f.openImage(ctx, q.out, flags, q.disk); err == nil {
			current.Close()
			q.seed, q.seedFlags = q.out, flags
		}
	}
	return f.pull(ctx, f.cluster, v, q)
}

func (f *follower) stamp() string {
	info, err := os.Stat(f.target.out)
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
}

func (f *follower) save(content string, hookDone bool) error {
	f.state = followState{Content: content, Stamp: f.stamp(), HookDone: hookDone}
	encoded, err := json.Marshal(f.state)
	if err != nil {
		return err
	}
	return atomicfile.Write(f.sidecar(""), encoded, 0o600)
}
