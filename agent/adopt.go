package agent

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/agent/driver"
	"loggia/agent/follow"
	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/gallery"
)

// search looks for objects of this name that the journal lacks, as after the loss of the state directory. It repeats a
// successful search with each audit, since a node of the platform may have returned, or another version been revoked.
func (w *worker) search(ctx context.Context) (err error) {
	if time.Since(w.searched) < auditInterval || w.retired {
		return nil
	}
	done := false
	switch d := w.Driver.(type) {
	case driver.Finder:
		err = w.adoptFound(ctx, d)
		done = err == nil
	case driver.Locator:
		done, err = w.refuseUnknownRevoked(ctx, d)
	}
	if done {
		w.searched = time.Now()
	}
	return err
}

func (w *worker) adoptFound(ctx context.Context, d driver.Finder) error {
	known := w.inherited()
	for _, h := range w.objects(func(held) bool { return true }) {
		known = append(known, h.Object)
	}
	found, err := d.Find(ctx, known)
	slices.SortStableFunc(found, func(a, b driver.Found) int { return compareVersions(a.Version, b.Version) })
	adopted := false
	for _, f := range found {
		if _, invalid := gallery.ParseVersion(driver.Number(f.Version)); invalid == nil && strings.EqualFold(f.Image, w.imageKey) {
			adopted = true
			err = errors.Join(err, w.lockObject(ctx, f.ID, func() error { return w.adopt(ctx, f) }))
		} else if f.Current {
			err = errors.Join(err, fmt.Errorf("%s is current, but is version %.40q of %.200q, and %s does not list it; "+
				"delete it, or set another name", f.ID, f.Version, f.Image, w.agent.journalPath()))
		}
	}
	if adopted {
		w.agent.fetchRevocations(ctx)
	}
	return err
}

// adopt adds a found object to the journal. The caller has its lock.
func (w *worker) adopt(ctx context.Context, f driver.Found) error {
	if _, known := w.object(f.ID); known && !f.Current { // this name has left it to another
		return nil
	}

	o := &object{
		Object:   f.Object,
		Driver:   w.DriverName,
		Uses:     map[string]use{},
		Complete: true,
		Release:  follow.Release{Version: driver.Number(f.Version), Roots: strings.Join(f.Roots, " ")},
	}
	o.Image = w.imageKey
	o.Disks = make([]diskFile, max(len(f.Roots), 1))
	settings := w.Settings
	for i, root := range f.Roots {
		o.Disks[i] = diskFile{LUN: i - 1, Root: root} // the LUN of a data disk only helps to choose a seed
		if i < len(f.Files) {
			o.Disks[i].Path, o.Disks[i].Format = f.Files[i], diskformat.Format(strings.TrimPrefix(filepath.Ext(f.Files[i]), "."))
			if o.Disks[i].Format != w.Driver.Staging().Format {
				settings = ""
			}
		}
	}

	damaged := f.Current && slices.ContainsFunc(o.Disks, func(d diskFile) bool {
		return d.Path != "" && isDamage(d.verify(ctx, w.agent.verifying))
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}

	w.agent.update(func() {
		j := &w.agent.journal
		if known := j.find(w.DriverName, f.ID); known != nil {
			o = known
		} else {
			j.Objects = append(j.Objects, o)
		}
		o.Uses[w.key] = (use{Settings: settings})
		if f.Current {
			w.markCurrent(o)
		}
		if damaged {
			o.Damaged = true
			o.Complete = false
		}
	})

	w.log.Info("adopted", "version", o.Release.Version, "object", f.ID)
	return nil
}

// fetchRevocations sends the report at once, since only the response tells of deleted versions that were revoked. If it
// fails, the long poll catches up.
func (a *agent) fetchRevocations(ctx context.Context) {
	revoked := a.link.Revoked(ctx)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.revoked = append(a.revoked, revoked...)
}

// refuseUnknownRevoked fails if the platform has a revoked version that the journal lacks. done is false without an
// error if the cluster did not list the versions, which the lookup reports.
func (w *worker) refuseUnknownRevoked(ctx context.Context, d driver.Locator) (done bool, errs error) {
	var versions v1.List[v1.Version]
	if follow.WithTimeout(ctx, w.agent.Client, func(ctx context.Context) (err error) {
		versions, err = w.agent.Client.Versions(ctx, w.Gallery, w.Image.Image)
		return err
	}) != nil {
		return false, nil
	}
	for _, v := range versions.Value {
		if _, invalid := gallery.ParseVersion(v.Name); v.Revocation == nil || invalid != nil {
			continue
		}
		o := d.Locate(v.Name)
		if _, known := w.object(o.ID); known {
			continue
		}
		if state, err := w.Driver.Inspect(ctx, o); err != nil {
			return false, fmt.Errorf("inspect version %s: %w", v.Name, err)
		} else if state != driver.Absent {
			errs = errors.Join(errs, fmt.Errorf("version %s is revoked and %s exists, but %s does not list it, so the agent "+
				"cannot withdraw it; delete it", v.Name, o.ID, w.agent.journalPath()))
		}
	}
	return errs == nil, errs
}
