package appinstall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/internal/atomicfile"
	"loggia/internal/filelock"
	"loggia/internal/hostfs"
)

// maxReruns ends a loop of reboots.
const maxReruns = 3

// Agent manages the applications of one machine. Concurrent agents take turns.
type Agent struct {
	Dir      string        // absolute path of the state directory
	Timeout  time.Duration // of each script
	BootID   string        // changes with each boot; empty if unknown
	Progress io.Writer
	// ShutdownWait is how long ctx may take to end after a script was terminated. If it does not end, the machine is
	// not shutting down and the script has failed.
	ShutdownWait time.Duration
}

// Download writes a verified file to path.
type Download func(ctx context.Context, f File, path string) error

// withRecord calls fn with the machine locked. want is the release that the caller is installing, or nil.
func (a *Agent) withRecord(ctx context.Context, name string, want *Release, fn func(*Record) error) error {
	if err := CheckFileName(strings.Replace(name, "/", "@", 1)); err != nil {
		return err
	}
	if err := os.MkdirAll(a.Dir, 0o700); err != nil {
		return err
	}
	lock, err := filelock.Acquire(ctx, filepath.Join(a.Dir, "lock"))
	if err != nil {
		return err
	}
	defer lock.Close()
	r, err := load(a.dir(name))
	if err != nil {
		return err
	}
	r.Name = name
	if err = a.resume(ctx, r, want); err == nil {
		err = fn(r)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// resume deals with a script that an earlier process left unfinished. An install or update script runs again only if it
// belongs to want: the caller has just resolved that release, and any other may have been revoked.
func (a *Agent) resume(ctx context.Context, r *Record, want *Release) error {
	switch last := r.Last; {
	case last.State != Unfinished:
		return nil
	case last.BootID == a.BootID || last.BootID == "" || a.BootID == "":
		return a.finish(r, errors.New("interrupted without a reboot"))
	case !last.Release.Rerun:
		fmt.Fprintf(a.Progress, "%s: the machine rebooted during the %s script, which counts as success\n", r.Name, last.Action)
		return a.finish(r, nil)
	case last.Action != actionRemove && last.Release.id() != want.id():
		return nil // stays unfinished until another script replaces it
	case last.Reruns >= maxReruns:
		err := fmt.Errorf("the machine rebooted %d times during the %s script", last.Reruns+1, last.Action)
		return errors.Join(err, a.finish(r, err))
	default:
		return a.attempt(ctx, r, Attempt{Action: last.Action, Release: last.Release, Reruns: last.Reruns + 1})
	}
}

// Install makes want the installed release, by an update if another one is installed.
func (a *Agent) Install(ctx context.Context, name string, want *Release, download Download) error {
	return a.withRecord(ctx, name, want, func(r *Record) error { return a.converge(ctx, r, want, download) })
}

// Update is Install for an application that has been installed before.
func (a *Agent) Update(ctx context.Context, name string, want *Release, download Download) error {
	return a.withRecord(ctx, name, want, func(r *Record) error {
		if r.Last.Release == nil { // not r.Installed: an update may have stopped between remove and install
			return ErrNotInstalled
		}
		return a.converge(ctx, r, want, download)
	})
}

func (a *Agent) converge(ctx context.Context, r *Record, want *Release, download Download) error {
	if err := want.validate(); err != nil {
		return err
	}
	same := r.Installed.id() == want.id()
	if same && r.Last.State == Succeeded {
		fmt.Fprintf(a.Progress, "%s: version %s is already installed\n", r.Name, want.Version)
		r.Installed = want // custom actions can change
		return errors.Join(a.save(r), a.prune(r))
	}
	if err := a.fetch(ctx, r.Name, want, download); err != nil { // first, so that a failure changes nothing
		return err
	}
	action := actionInstall
	switch {
	case r.Installed == nil, same: // same: going back after a failed update or remove
	case want.Update != "":
		action = actionUpdate
	default:
		if err := a.attempt(ctx, r, Attempt{Action: actionRemove, Release: r.Installed}); err != nil {
			return err
		}
	}
	if err := a.attempt(ctx, r, Attempt{Action: action, Release: want}); err != nil {
		return err
	}
	return a.prune(r)
}

func (a *Agent) fetch(ctx context.Context, name string, r *Release, download Download) error {
	dir := a.workDir(name, r)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	for _, f := range r.files() {
		staged := filepath.Join(a.dir(name), "download") // an earlier script may have left a link under the final name
		if err := download(ctx, f, staged); err != nil {
			return fmt.Errorf("download %s: %w", f.Name, err)
		}
		if err := os.Chmod(staged, 0o755); err != nil && !hostfs.Unsupported(err) { // the mount then decides the mode
			return err
		}
		if err := os.Rename(staged, filepath.Join(dir, f.Name)); err != nil {
			return err
		}
	}
	return errors.Join(atomicfile.SyncDir(dir), atomicfile.SyncDir(a.Dir))
}

// Remove runs the remove script, also after a failed install, and forgets the application.
// With force, it forgets it even if the script fails.
func (a *Agent) Remove(ctx context.Context, name string, force bool) error {
	return a.withRecord(ctx, name, nil, func(r *Record) error {
		release := r.Installed
		if release == nil && r.Last.State != Succeeded {
			release = r.Last.Release
		}
		if release == nil {
			fmt.Fprintf(a.Progress, "%s: not installed\n", name)
		} else if err := a.attempt(ctx, r, Attempt{Action: actionRemove, Release: release}); err != nil {
			if !force || r.Last.State != Failed {
				return err
			}
			fmt.Fprintf(a.Progress, "%s: ignored: %s\n", name, r.Last.Error)
		}
		return os.RemoveAll(a.dir(name))
	})
}

// Run runs a custom action of the installed release and copies its output to out.
func (a *Agent) Run(ctx context.Context, name, action string, parameters map[string]string, out io.Writer) error {
	return a.withRecord(ctx, name, nil, func(r *Record) error {
		if last := r.Last; last.State == Unfinished {
			return fmt.Errorf("a reboot interrupted the %s script of version %s; run loggia app install first",
				last.Action, last.Release.Version)
		}
		if r.Installed == nil {
			return ErrNotInstalled
		}

		custom, ok := r.Installed.CustomActions[strings.ToLower(action)]
		if !ok {
			return fmt.Errorf("%w action %q: version %s has %q", ErrInvalid, action, r.Installed.Version,
				slices.Sorted(maps.Keys(r.Installed.CustomActions)))
		}
		env, err := custom.environment(parameters)
		if err != nil {
			return err
		}

		s := script{
			action:  action,
			command: custom.Script,
			env:     env,
			dir:     a.workDir(name, r.Installed),
			log:     filepath.Join(a.dir(name), "custom.log"),
		}
		if err := s.run(ctx, a.Timeout, a.ShutdownWait); err != nil {
			return err
		}
		return s.copyLog(out)
	})
}

// attempt runs a script. It is recorded before it starts, because it may reboot the machine.
func (a *Agent) attempt(ctx context.Context, r *Record, next Attempt) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	next.State = Unfinished
	next.Started = time.Now().UTC()
	next.BootID = a.BootID
	r.Last = next
	if err := a.save(r); err != nil {
		return err
	}
	release := next.Release
	commands := map[string]string{actionInstall: release.Install, actionUpdate: release.Update, actionRemove: release.Remove}
	s := script{
		action:  next.Action,
		command: commands[next.Action],
		dir:     a.workDir(r.Name, release),
		log:     filepath.Join(a.dir(r.Name), next.Action+".log"),
	}
	fmt.Fprintf(a.Progress, "%s: running the %s script of version %s\n", r.Name, next.Action, release.Version)
	err := s.run(ctx, a.Timeout, a.ShutdownWait)
	if errors.Is(err, errTerminated) {
		return err // the next run can tell whether this was a reboot
	}
	r.Last.Output = s.tail()
	return errors.Join(err, a.finish(r, err))
}

// finish records the outcome of the last attempt.
func (a *Agent) finish(r *Record, outcome error) error {
	var failure *ScriptError
	switch {
	case errors.As(outcome, &failure):
		r.Last.State = Failed
		r.Last.Error = failure.Reason
		r.Last.ExitCode = failure.ExitCode
	case outcome != nil:
		r.Last.State, r.Last.Error = Failed, outcome.Error()
	case r.Last.Action == actionRemove:
		r.Last.State = Succeeded
		r.Installed = nil
	default:
		r.Last.State = Succeeded
		r.Installed = r.Last.Release
	}
	return a.save(r)
}
