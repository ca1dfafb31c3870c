package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/agent/driver"
	"loggia/gallery"
	"loggia/internal/hostreport"
)

// errOtherContent means that a planned ID belongs to a damaged object, or to a version of the same number that was
// deleted or came from a gallery that is no longer followed.
var errOtherContent = errors.New("holds other content under this version's number")

// errHeld ends an update before the agent makes the new version current, because the version's rollout has stopped. The
// version stays installed, so that it is ready when the rollout resumes.
var errHeld = errors.New("the version's rollout has stopped")

// checkError is a failure of the operator's check.
type checkError struct {
	version string
	err     error
}

// Error returns the failure with only the last line of the check's output, which says why the check failed.
func (e checkError) Error() string { return hostreport.Summary(e.withOutput()) }

// withOutput returns the failure together with the check's output, in the form that the agent reports to the cluster.
func (e checkError) withOutput() string {
	text := e.err.Error()
	if failed, ok := errors.AsType[*driver.CommandError](e.err); ok {
		text = failed.Transcript()
	}
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	return hostreport.CheckFailure(e.version, lines)
}

func (e checkError) Unwrap() error { return e.err }

// satisfies reports whether an object is the wanted version, as the driver's settings would install it.
func (w *worker) satisfies(h held, g goal) bool {
	return h.Release.Same(g.release) && h.Settings == w.Settings
}

// withObject runs fn on the present state of an object, unless the journal has dropped it. Other names that share the
// object wait meanwhile.
func (w *worker) withObject(ctx context.Context, id string, fn func(held) error) error {
	return w.lockObject(ctx, id, func() error {
		if h, ok := w.object(id); ok {
			return fn(h)
		}
		return nil
	})
}

func (w *worker) lockObject(ctx context.Context, id string, fn func() error) error {
	return w.agent.locks.With(ctx, "object "+w.DriverName+" "+id, fn)
}

// inspect records the state of an object on the platform. The caller has its lock.
func (w *worker) inspect(ctx context.Context, o driver.Object) (driver.State, error) {
	state, err := w.Driver.Inspect(ctx, o)
	if err != nil {
		return state, fmt.Errorf("inspect version %s: %w", o.Version, err)
	}
	w.updateObject(o.ID, func(o *object) {
		if o.Damaged && state == driver.Installed {
			state = driver.Partial
		}
		since := cmp.Or(o.AbsentSince, time.Now())
		o.Complete = state == driver.Installed
		o.AbsentSince = time.Time{}
		if state == driver.Absent {
			o.AbsentSince = since
		}
	})
	return state, nil
}

// update makes the wanted version current.
func (w *worker) update(ctx context.Context, g goal) error {
	h, found, err := w.findInstalled(ctx, g)
	if err == nil && !found {
		h, err = w.install(ctx, g)
	}
	if err == nil && w.Check != nil && !h.Checked {
		err = w.check(ctx, g, h)
	}
	if err != nil {
		return err
	}
	if !h.current { // the steps above may have taken hours
		if now := w.confirm(ctx); now.unknown() {
			return &gallery.Error{Kind: gallery.ErrUnavailable, Op: "confirm version " + g.version.Name, Err: now.err}
		} else if !now.release.Same(g.release) {
			return errOutdated
		} else if now.offer != nil && now.offer.Held {
			return errHeld
		}
	}
	return w.switchTo(ctx, h.ID)
}

// findInstalled returns a complete object of the wanted version, and removes partial ones.
func (w *worker) findInstalled(ctx context.Context, g goal) (h held, found bool, err error) {
	for _, h := range w.objects(func(h held) bool { return w.satisfies(h, g) }) {
		if err := w.withObject(ctx, h.ID, func(h held) (err error) {
			found, err = w.completeOrAbsent(ctx, h)
			if errors.Is(err, driver.ErrInUse) && h.Switched > 0 {
				return nil // it has lost a disk, and VMs still use the rest; the driver may plan another object
			}
			return err
		}); err != nil || found {
			return h, found, err
		}
	}
	return h, false, nil
}

// completeOrAbsent reports whether an object is complete, and otherwise removes what there is of it.
func (w *worker) completeOrAbsent(ctx context.Context, h held) (bool, error) {
	state, err := w.examine(ctx, h)
	if err != nil || state != driver.Partial {
		return err == nil && state == driver.Installed, err
	}
	if h.current {
		if err := w.switchToNone(ctx); err != nil {
			return false, err
		}
	}
	return false, w.remove(ctx, h)
}

// install downloads the wanted version and creates its object, or finds that another name has created it.
func (w *worker) install(ctx context.Context, g goal) (h held, err error) {
	defer func() { w.releaseSpace(g, err) }()
	r, err := w.describe(ctx, g)
	if err != nil {
		return h, err
	}
	if h, found := w.joinShared(ctx, g, r); found {
		return h, nil
	}
	if err := w.download(ctx, g, &r); err != nil {
		return h, err
	}
	for _, name := range []string{r.Version, r.Version + "-" + shortHash(g.release.Roots)[:8]} {
		var planned driver.Object
		r.Version = name
		if planned, err = w.Driver.Plan(ctx, r); err == nil {
			planned.Image, planned.Roots = w.imageKey, strings.Fields(g.release.Roots)
			err = w.lockObject(ctx, planned.ID, func() error { return w.create(ctx, g, planned, r) })
		}
		if err == nil {
			h, _ = w.object(planned.ID)
			return h, nil
		} else if !errors.Is(err, errOtherContent) {
			break
		}
	}
	return h, fmt.Errorf("install version %s: %w", g.version.Name, err)
}

// joinShared starts to use the files that another name has installed, if they are intact and this name would plan the same
// object. That saves writing a download which create would discard.
func (w *worker) joinShared(ctx context.Context, g goal, r driver.Release) (h held, found bool) {
	var candidates []driver.Object
	w.agent.mu.Lock()
	for _, o := range w.agent.journal.Objects {
		if o.Driver == w.DriverName && o.Image == w.imageKey && o.Release.Same(g.release) && len(o.Files) == len(r.Disks) {
			candidates = append(candidates, o.Object)
		}
	}
	w.agent.mu.Unlock()

	r.Disks = slices.Clone(r.Disks)
	for _, o := range candidates {
		for i := range r.Disks {
			r.Disks[i].Path = o.Files[i]
		}
		if planned, err := w.Driver.Plan(ctx, r); err != nil || planned.ID != o.ID {
			continue
		}
		_ = w.withObject(ctx, o.ID, func(shared held) error { // after an error, install downloads the version
			state, err := w.examine(ctx, shared)
			found = err == nil && state == driver.Installed && shared.Release.Same(g.release)
			if found {
				w.updateObject(o.ID, func(o *object) { w.addUse(o); w.entry.Window = "" })
			}
			return err
		})
		if found {
			return w.object(o.ID)
		}
	}
	return h, false
}

// create makes sure that a planned object exists and that this name uses it. The caller has its lock.
func (w *worker) create(ctx context.Context, g goal, planned driver.Object, r driver.Release) error {
	old, known := w.object(planned.ID)
	if same := old.Image == w.imageKey && old.Release.Same(g.release); known && same {
		if complete, err := w.completeOrAbsent(ctx, old); errors.Is(err, driver.ErrInUse) && old.Damaged {
			return fmt.Errorf("%s %w, and is %w", old.ID, errOtherContent, err)
		} else if err != nil {
			return err
		} else if complete {
			w.updateObject(old.ID, w.addUse)
			return nil
		}
	} else if known {
		state, err := w.inspect(ctx, old.Object)
		switch {
		case err != nil:
			return err
		case state == driver.Absent && !old.current && !old.currentElsewhere:
			w.forget(old.ID)
		case old.Image != w.imageKey && old.usedElsewhere:
			return fmt.Errorf("%s belongs to the image %s; set another name for one of them", old.ID, old.Image)
		default:
			return fmt.Errorf("%s %w", old.ID, errOtherContent)
		}
	}

	if state, err := w.Driver.Inspect(ctx, planned); err != nil {
		return err
	} else if state != driver.Absent {
		return fmt.Errorf("%s exists, but %s does not list it, so the agent leaves it alone; delete it, or set another name",
			planned.ID, w.agent.journalPath())
	}

	if err := w.agent.commit(func() { w.addObject(g, planned) }); err != nil {
		return err
	}
	if err := w.Driver.Install(ctx, planned, r); err != nil {
		return err
	}

	if state, err := w.inspect(ctx, planned); err != nil {
		return err
	} else if state != driver.Installed {
		return fmt.Errorf("the platform reported success, but %s is missing or incomplete", planned.ID)
	}
	w.log.Info("installed", "version", g.version.Name, "object", planned.ID)
	return nil
}

// addObject puts a planned object into the journal, or renews one that was absent. The caller holds the journal's lock.
func (w *worker) addObject(g goal, planned driver.Object) {
	j := &w.agent.journal
	o := j.find(w.DriverName, planned.ID)
	if o == nil {
		o = &object{Driver: w.DriverName, Uses: map[string]use{}}
		j.Objects = append(j.Objects, o)
	}
	o.Object = planned
	o.Release = g.release
	o.AbsentSince = time.Time{}
	o.Damaged = false
	o.Disks = w.downloadsOf(g)
	for i := range o.Disks {
		o.Disks[i].Path = ""
		if i < len(planned.Files) {
			o.Disks[i].Path = planned.Files[i]
		}
	}
	w.addUse(o)
}

func (w *worker) addUse(o *object) {
	u := o.Uses[w.key]
	u.Settings = w.Settings
	o.Uses[w.key] = u
}

// check runs the operator's check on the installed files, or on the download if the platform has no local files.
func (w *worker) check(ctx context.Context, g goal, h held) error {
	r, err := w.describe(ctx, g)
	if err != nil {
		return err
	}
	if len(h.Files) == len(r.Disks) {
		w.sweep(nil)
		w.agent.update(func() { w.entry.Window = "" })
		for i := range r.Disks {
			r.Disks[i].Path = h.Files[i]
		}
	} else if err := w.download(ctx, g, &r); err != nil {
		w.releaseSpace(g, err)
		return err
	}

	if err := w.Check(ctx, r); err != nil {
		failed := checkError{g.version.Name, err}
		if _, output := hostreport.SplitFailure(failed.withOutput()); len(output) > 0 && ctx.Err() == nil {
			w.log.Info("output of the failed check", "version", g.version.Name, "output", strings.Join(output, hostreport.LineBreak))
		}
		return failed
	}

	return w.withObject(ctx, h.ID, func(h held) error {
		if state, err := w.inspect(ctx, h.Object); err != nil {
			return err
		} else if state != driver.Installed {
			return fmt.Errorf("%s was modified or deleted during its check, which must only read it", h.ID)
		}
		w.updateObject(h.ID, func(o *object) {
			u := o.Uses[w.key]
			u.Checked = true
			u.Passed = true
			o.Uses[w.key] = u
		})
		return nil
	})
}
