package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/agent/driver"
	"loggia/gallery"
)

// DriverOpener opens the driver of an image that is no longer configured, from its Definition.
type DriverOpener interface {
	OpenDriver(Image) (driver.Driver, error)
}

// errRetired is the result of a retired name's lookup.
var errRetired = fmt.Errorf("the name is no longer followed: %w", gallery.ErrNotFound)

// addRetiredWorkers gives a worker to each entry that is no longer configured and still has objects, and drops the rest.
func (a *agent) addRetiredWorkers() {
	for _, key := range slices.Sorted(maps.Keys(a.journal.Entries)) {
		if a.worker(key) != nil {
			continue
		}
		e, parts := a.journal.Entries[key], strings.FieldsFunc(key, func(r rune) bool { return r == '/' || r == ' ' })
		if len(parts) != 5 || !slices.ContainsFunc(a.journal.Objects, func(o *object) bool { _, used := o.Uses[key]; return used }) {
			a.setStagingDir(key, "")
			delete(a.journal.Entries, key)
			continue
		}

		image := Image{
			Gallery:    parts[0],
			Image:      parts[1],
			Channel:    parts[2],
			DriverName: parts[3],
			Name:       parts[4],
			Definition: e.Definition,
		}
		for _, other := range a.Images { // release 0.4.0 stored no definitions
			if image.Definition == "" && other.DriverName == image.DriverName && other.Name == image.Name {
				image.Definition = other.Definition
			}
		}

		err := errors.New("the journal lacks its settings")
		if image.Definition != "" && a.Retired != nil {
			image.Driver, err = a.Retired.OpenDriver(image)
		}
		if err != nil {
			image.Driver = missingDriver{fmt.Errorf("%s is no longer in the agent's file, and %w; add its entry again for one run",
				image.Follow(), err)}
		}

		w := newWorker(a, image)
		w.retired = true
		e.Retired = true
		e.Target = ""
		e.Window = ""
		e.Error = ""
		w.log.Info("no longer configured; its versions stay until they are revoked")
		a.workers = append(a.workers, w)
	}
}

// inspectRetired notices the objects of a retired name that somebody has deleted. A platform that cannot be reached is
// no failure of the host while nothing on it is revoked.
func (w *worker) inspectRetired(ctx context.Context) {
	if time.Since(w.inspected) < auditInterval {
		return
	}
	for _, h := range w.objects(func(held) bool { return true }) {
		if err := w.withObject(ctx, h.ID, func(h held) error {
			state, err := w.inspectOrExpire(ctx, h)
			if err == nil && state == driver.Absent && h.current && !h.AbsentSince.IsZero() && time.Since(h.AbsentSince) > absenceGrace {
				err = w.switchToNone(ctx)
			}
			return err
		}); err != nil && ctx.Err() == nil && w.hasDriver() {
			w.log.Warn("cannot inspect a version that is no longer followed", "error", err)
		}
	}
	w.inspected = time.Now()
}

// inherited returns the objects of retired names that had the same name on the platform, as after a move to another
// gallery. Local files count only if they are in this name's directory.
func (w *worker) inherited() (objects []driver.Object) {
	w.agent.mu.Lock()
	workers := w.agent.workers
	w.agent.mu.Unlock()
	for _, other := range workers {
		if w.retired || !other.retired || other.currentName() != w.currentName() {
			continue
		}
		dirs := []string{w.stagingDir()}
		if strings.HasPrefix(filepath.Base(dirs[0]), ".") { // a driver may stage in a hidden subdirectory
			dirs = append(dirs, filepath.Dir(dirs[0]))
		}
		for _, o := range other.owned() {
			if len(o.Files) == 0 || slices.Contains(dirs, filepath.Dir(o.Files[0])) {
				objects = append(objects, o)
			}
		}
	}
	return objects
}

// retireInherited records that the inherited objects are no longer current. The caller holds the journal's lock.
func (w *worker) retireInherited(inherited []driver.Object) {
	for _, other := range w.agent.workers {
		if other.retired && other.currentName() == w.currentName() &&
			slices.ContainsFunc(inherited, func(o driver.Object) bool { return o.ID == other.entry.Current }) {
			other.entry.Current = ""
		}
	}
}

func (w *worker) hasDriver() bool {
	_, missing := w.Driver.(missingDriver)
	return !missing
}

// missingDriver stands in for a driver that cannot be opened. It can only tell that local files are gone.
type missingDriver struct{ err error }

func (missingDriver) Staging() driver.Staging { return driver.Staging{} }

func (d missingDriver) Plan(context.Context, driver.Release) (driver.Object, error) {
	return driver.Object{}, d.err
}

func (d missingDriver) Install(context.Context, driver.Object, driver.Release) error { return d.err }
func (d missingDriver) Withdraw(context.Context, driver.Object) error                { return d.err }
func (d missingDriver) Remove(context.Context, driver.Object) error                  { return d.err }

func (d missingDriver) Inspect(_ context.Context, o driver.Object) (driver.State, error) {
	if len(o.Files) > 0 {
		if _, err := os.Lstat(o.Files[0]); errors.Is(err, fs.ErrNotExist) {
			return driver.Absent, nil
		}
	}
	return driver.Absent, d.err
}

// Switch succeeds only if the objects that it would have to change are gone.
func (d missingDriver) Switch(ctx context.Context, _ *driver.Object, owned []driver.Object) error {
	for _, o := range owned {
		if _, err := d.Inspect(ctx, o); err != nil {
			return err
		}
	}
	return nil
}
