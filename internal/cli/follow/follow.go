// Package follow keeps a local file at the latest version of an image.
package follow

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"loggia/api/v1"
	"loggia/internal/atomicfile"
	"loggia/internal/backoff"
	"loggia/internal/cli/clierr"
	"loggia/internal/filelock"
	"loggia/internal/shell"
	"loggia/internal/textinput"
)

// pollTimeout limits one lookup of "latest".
const pollTimeout = time.Minute

// Source is the disk that is followed.
type Source interface {
	Latest(ctx context.Context) (v1.Version, v1.Disk, error)
	// Pull replaces the file atomically. first is true if no version has been pulled to it yet.
	Pull(ctx context.Context, v v1.Version, first bool) error
}

// Options say which file is kept up to date, and what happens after an update.
type Options struct {
	File     string
	Format   string // describes the output format; the file is pulled again when it changes
	Hook     string // shell command; may be empty
	Interval time.Duration

	Stdout, Stderr io.Writer
	Fatal          func(error) bool // reports whether an error points to a wrong command line
	Warn           func(error)      // receives the errors that are retried
}

// followState is stored beside the output, so that a restart repeats neither the pull nor a successful hook.
type followState struct {
	Content  string `json:"content"` // version, root and format
	Stamp    string `json:"stamp"`   // size and modification time of the output
	HookDone bool   `json:"hookDone"`
}

type follower struct {
	Options
	source Source
	state  followState
}

func (f *follower) sidecar(suffix string) string {
	dir, name := filepath.Split(f.File)
	return filepath.Join(dir, "."+name+".follow"+suffix)
}

// Run keeps the file at the latest version until ctx ends. It retries after errors, unless the first check is fatal.
func Run(ctx context.Context, source Source, o Options) error {
	f := &follower{Options: o, source: source}
	lock, err := os.OpenFile(f.sidecar(".lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return clierr.Usagef("--output: %w", err)
	}
	defer lock.Close()
	if locked, err := filelock.TryLock(lock); err != nil {
		return err
	} else if !locked {
		return clierr.Usagef("--output %s: another loggia pull --follow is updating this file", f.File)
	}
	if saved, err := textinput.ReadFile(f.sidecar("")); err == nil {
		_ = json.Unmarshal(saved, &f.state) // a corrupt state costs one more pull
	}
	for first := true; ; first = false {
		err := f.update(ctx)
		if first && err != nil && f.Fatal(err) {
			return err
		}
		if err != nil && ctx.Err() == nil {
			f.Warn(err)
		}
		if backoff.Sleep(ctx, f.Interval) != nil {
			return nil
		}
	}
}

func (f *follower) update(ctx context.Context) error {
	poll, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	v, d, err := f.source.Latest(poll)
	if err != nil {
		return err
	}
	content := v.Name + " " + d.Root + " " + f.Format
	if f.state.Content != content || f.state.Stamp != f.stamp() {
		if err := f.source.Pull(ctx, v, f.state.Content == ""); err != nil {
			return err
		}
		fmt.Fprintf(f.Stderr, "%s is now version %s\n", f.File, v.Name)
		if err := f.save(content, false); err != nil {
			return err
		}
	}
	if f.Hook == "" || f.state.HookDone {
		return nil
	}
	hook := shell.Command(ctx, f.Hook)
	hook.Env = append(os.Environ(), "LOGGIA_FILE="+f.File, "LOGGIA_VERSION="+v.Name)
	hook.Stdout, hook.Stderr = f.Stdout, f.Stderr
	if err := hook.Run(); err != nil {
		return fmt.Errorf("--exec failed for version %s: %w", v.Name, err)
	}
	return f.save(content, true) // with a new stamp, since the hook may customize or move the file
}

func (f *follower) stamp() string {
	info, err := os.Stat(f.File)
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
