// Package follow decides which version a host installs. It keeps a local file at the latest version of an image or at
// a channel's, and never returns to a version that it saw revoked unless the revocation was undone. The host agent
// uses the same Loop and Memory.
package follow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/filelock"
	"loggia/transfer/pull"
)

// Options say which file is kept up to date, and how.
type Options struct {
	Client   *client.Client
	Name     Name
	File     string // the state is stored beside it
	Format   string // describes the output format; the file is installed again when it changes
	Interval time.Duration

	// Select accepts the offered version at each check, and returns the disk to follow. Optional: the first disk.
	Select func(ctx context.Context, v v1.Version) (v1.Disk, error)
	// Install replaces the file atomically. first is true if no version has been installed yet.
	Install func(ctx context.Context, v v1.Version, first bool) error
	// Hook runs after Install, and again at each check until it succeeds. It must return when ctx ends. Optional.
	Hook func(ctx context.Context, v v1.Version) error
	// HookTimeout limits one run of Hook. If it is 0, a hook is only ended once it has run for HookGrace and its version
	// is no longer the one to install.
	HookTimeout time.Duration

	Log   io.Writer        // gets one line for each installed version. Optional.
	Fatal func(error) bool // reports whether an error of the first check ends the run. Optional.
	Warn  func(error)      // receives the errors that are retried, and ErrForgotten. Optional.
}

// followState is stored beside the output, so that a restart repeats neither the pull nor a successful hook.
type followState struct {
	Content  string `json:"content"` // version, root and format
	Stamp    string `json:"stamp"`   // size and modification time of the output
	HookDone bool   `json:"hookDone"`
	Memory
}

type follower struct {
	Options
	state followState
	saved string // text of the state file
	tidy  bool   // no partial file is left beside the output
}

func (f *follower) sidecar(suffix string) string {
	dir, name := filepath.Split(f.File)
	return filepath.Join(dir, "."+name+".follow"+suffix)
}

// Run keeps the file at the latest version until ctx ends. It retries after errors, unless the first check is fatal.
func Run(ctx context.Context, o Options) error {
	f := &follower{Options: o}
	lock, err := Lock(f.sidecar(".lock"))
	if _, open := errors.AsType[*os.PathError](err); open {
		return clierr.Usagef("--output: %w", err)
	} else if errors.Is(err, ErrLocked) {
		return clierr.Usagef("--output %s: another loggia pull --follow is updating this file", f.File)
	} else if err != nil && !errors.Is(err, filelock.ErrUnsupported) { // a pull works without locks too
		return err
	}
	defer lock.Close() // does nothing if it is nil
	f.saved = load(f.sidecar(""), &f.state, f.Warn)
	return Loop{Check: f.update, Delay: func(error) time.Duration { return f.Interval }, Fatal: f.Fatal, Warn: f.Warn}.Run(ctx)
}

// update runs one check. A state that cannot be saved does not stop it: the next steps may be what frees the disk.
func (f *follower) update(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, f.save()) }()
	v, content, err := f.check(ctx)
	install := err == nil && (f.state.Content != content || f.state.Stamp != f.stamp())
	if !install && !f.tidy && (err == nil || Withdrawn(err)) {
		pull.RemoveLeftovers(f.File) // of a version that is no longer wanted; they may have filled the disk
		f.tidy = true
	}
	if err != nil {
		return err
	}
	if install {
		_ = f.save()
		if err := f.install(ctx, v, content); err != nil {
			return err
		}
	}
	if f.Hook == nil || f.state.HookDone {
		return nil
	}
	_ = f.save()
	if err := f.runHook(ctx, v); err != nil {
		return fmt.Errorf("--exec failed for version %s: %w", v.Name, err)
	}
	f.state.Stamp, f.state.HookDone = f.stamp(), true // the hook may customize or move the file
	return nil
}

// Withdrawn reports whether a check found that there is no version to install.
func Withdrawn(err error) bool {
	return errors.Is(err, gallery.ErrRevoked) || errors.Is(err, gallery.ErrNotFound)
}

// check returns the version to install, and what the state's Content is once it is installed.
func (f *follower) check(ctx context.Context) (v v1.Version, content string, err error) {
	var disk v1.Disk
	v, err = f.state.Lookup(ctx, f.Client, f.Name, f.sidecar(""), func(ctx context.Context, v v1.Version) (err error) {
		if f.Select != nil {
			disk, err = f.Select(ctx, v)
		} else if len(v.Disks) > 0 {
			disk = v.Disks[0]
		}
		return err
	})
	return v, v.Name + " " + disk.Root + " " + f.Format, err
}

func (f *follower) install(ctx context.Context, v v1.Version, content string) error {
	f.tidy = false
	err := f.Install(ctx, v, f.state.Content == "")
	f.state.Position = f.Client.Position()
	if errors.Is(err, gallery.ErrRevoked) {
		f.state.NoteRevoked(ReleaseOf(v), f.state.Position)
	}
	if err != nil {
		return err
	}
	if f.Log != nil {
		fmt.Fprintf(f.Log, "%s is now version %s\n", f.File, v.Name)
	}
	f.state.Content = content
	f.state.Stamp = f.stamp()
	f.state.HookDone = false
	f.tidy = true
	return nil
}

func (f *follower) stamp() string {
	info, err := os.Stat(f.File)
	if err != nil {
		return ""
	}
	return fmt.Sprint(info.Size(), info.ModTime().UnixNano())
}

func (f *follower) save() (err error) {
	if f.saved == "" && f.state.Offered.Version == "" && f.state.Revoked == nil { // no version was ever offered
		return nil
	}
	f.saved, err = store(f.sidecar(""), f.state, f.saved)
	return err
}
