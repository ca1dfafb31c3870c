package agent

import (
	"context"
	"fmt"
	"slices"

	"loggia/agent/driver"
	"loggia/agent/follow"
	"loggia/gallery"
)

// owned returns the objects that may be current on the platform.
func (w *worker) owned() (owned []driver.Object) {
	for _, h := range slices.Backward(w.objects(func(h held) bool { return h.Complete || h.current })) {
		owned = append(owned, h.Object)
	}
	return owned
}

// withCurrentName runs a switch while no name of another gallery switches the same name on the platform. A retired name
// that has no current version leaves that name alone.
func (w *worker) withCurrentName(ctx context.Context, fn func() error) error {
	return w.agent.locks.With(ctx, "name "+w.currentName(), func() error {
		if w.retired && len(w.objects(func(h held) bool { return h.current })) == 0 {
			return nil
		}
		return fn()
	})
}

func (i Image) currentName() string {
	return i.DriverName + " " + i.Name + " " + i.Channel
}

// switchTo makes a complete object current, unless it is revoked.
func (w *worker) switchTo(ctx context.Context, id string) error {
	return w.lockObject(ctx, id, func() error {
		return w.withCurrentName(ctx, func() error {
			h, ok := w.object(id)
			if !ok || h.Revoked {
				return errOutdated
			}
			inherited := w.inherited()
			if err := w.Driver.Switch(ctx, &h.Object, append(inherited, w.owned()...)); err != nil {
				return fmt.Errorf("switch to version %s: %w", h.Release.Version, err)
			}
			if !h.current || len(inherited) > 0 {
				w.updateObject(id, func(o *object) { w.markCurrent(o); w.retireInherited(inherited) })
			}
			if !h.current {
				w.log.Info("switched", "version", h.Release.Version)
			}
			return nil
		})
	})
}

// markCurrent records a switch. The caller holds the journal's lock.
func (w *worker) markCurrent(o *object) {
	j := &w.agent.journal
	if w.entry.Current == o.ID {
		return
	}
	for _, other := range j.Objects {
		if u, used := other.Uses[w.key]; used && compareVersions(other.Version, o.Version) > 0 {
			u.RolledBack = true
			other.Uses[w.key] = u
		}
	}
	history := w.entry.History
	if i := slices.IndexFunc(history, o.Release.Same); i >= 0 {
		history = history[:i]
	}
	w.entry.History = append(history[max(0, len(history)+1-maxHistory):], o.Release)
	j.Switches++
	o.Uses[w.key] = use{Settings: o.Uses[w.key].Settings, Checked: true, Passed: o.Uses[w.key].Passed, Switched: j.Switches}
	w.entry.Current = o.ID
	if w.entry.Target == o.Release.Version {
		w.entry.Error, w.entry.Window = "", "" // an earlier error would make the host failed until pruning ends
	}
}

func compareVersions(a, b string) int {
	x, _ := gallery.ParseVersion(driver.Number(a))
	y, _ := gallery.ParseVersion(driver.Number(b))
	return x.Compare(y)
}

func (w *worker) switchToNone(ctx context.Context) error {
	return w.withCurrentName(ctx, func() error {
		if err := w.Driver.Switch(ctx, nil, w.owned()); err != nil {
			return fmt.Errorf("unset the current version: %w", err)
		}
		w.agent.update(func() { w.entry.Current = "" })
		return nil
	})
}

// needsFallback reports whether the cluster names a version, and the host has no current one.
func (w *worker) needsFallback(g goal) bool {
	return !g.unknown() && g.version.Name != "" &&
		len(w.objects(func(h held) bool { return h.current && h.Complete && !h.Revoked })) == 0
}

// fallBack switches to the kept version that was current most recently, after the wanted one has failed.
func (w *worker) fallBack(ctx context.Context, g goal) error {
	for _, h := range w.objects(func(h held) bool {
		return h.Complete && !h.Revoked && h.Switched > 0 && !h.RolledBack && !h.Release.Same(g.release)
	}) {
		if w.stillSigned(ctx, h) && w.usable(ctx, h.ID) {
			w.log.Warn("falling back to a kept version", "version", h.Release.Version, "wanted", g.version.Name)
			return w.switchTo(ctx, h.ID)
		}
	}
	return nil
}

// stillSigned reports whether a kept version has the signature that the name requires, if any (R8).
func (w *worker) stillSigned(ctx context.Context, h held) (signed bool) {
	if len(w.Trust.Keys) == 0 {
		return true
	}
	_ = follow.WithTimeout(ctx, w.agent.Client, func(ctx context.Context) error {
		v, err := w.agent.Client.Version(ctx, w.Gallery, w.Image.Image, h.Release.Version, "")
		signed = err == nil && follow.ReleaseOf(v).Same(h.Release) && w.accept(ctx, v, nil) == nil
		return err
	})
	return signed
}
