package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"loggia/agent/driver"
)

const (
	// absenceGrace is how long the journal keeps an absent object. A platform may finish an import after the agent has died.
	absenceGrace = time.Hour
	// withdrawStepTimeout is how long each attempt to switch away may delay the blocking of a revoked version.
	withdrawStepTimeout = 2 * time.Minute
)

// needsWithdrawal leaves a shared object to the last name that switches away from it.
func needsWithdrawal(h held) bool {
	return h.Revoked && (h.current || !h.Withdrawn && !h.currentElsewhere && h.AbsentSince.IsZero())
}

// withdraw switches away from revoked objects and blocks them. It blocks them even if the switch fails or hangs.
func (w *worker) withdraw(ctx context.Context, g goal, revoked []held) error {
	var switchErr, errs error
	timedOut := false
	if !revoked[0].current || !w.switchToKept(ctx, g) {
		limited, cancel := context.WithTimeout(ctx, withdrawStepTimeout)
		switchErr = w.restoreCurrent(limited)
		timedOut = switchErr != nil && limited.Err() != nil
		cancel()
	}
	for _, h := range revoked {
		errs = errors.Join(errs, w.withObject(ctx, h.ID, func(h held) error {
			if !h.Revoked || h.Withdrawn || h.currentElsewhere {
				return nil
			}
			return w.withdrawObject(ctx, h)
		}))
	}
	if timedOut && ctx.Err() == nil { // the platform may only be slow
		switchErr = w.restoreCurrent(ctx)
	}
	if switchErr != nil { // an interrupted switch may have left any of them current, so the next pass repeats it all
		for _, h := range revoked {
			w.updateObject(h.ID, func(o *object) { o.Withdrawn = false })
		}
	}
	return errors.Join(switchErr, errs)
}

// inspectAbsentRevoked finds the revoked objects that a platform has finished importing after the agent gave up. While a
// version is offered, tidy does that.
func (w *worker) inspectAbsentRevoked(ctx context.Context) (errs error) {
	for _, h := range w.objects(isAbsentRevoked) {
		errs = errors.Join(errs, w.withObject(ctx, h.ID, func(h held) error {
			_, err := w.inspectOrExpire(ctx, h)
			return err
		}))
	}
	return errs
}

func isAbsentRevoked(h held) bool { return h.Revoked && !h.AbsentSince.IsZero() }

// inspectOrExpire is inspect, and forgets an object that has been absent for long. The caller has its lock.
func (w *worker) inspectOrExpire(ctx context.Context, h held) (driver.State, error) {
	state, err := w.inspect(ctx, h.Object)
	if err == nil && state == driver.Absent && !h.AbsentSince.IsZero() && time.Since(h.AbsentSince) > absenceGrace {
		w.forget(h.ID)
	}
	return state, err
}

// switchToKept switches to the wanted version if that needs neither a download nor a check. The update that follows
// reports any failure.
func (w *worker) switchToKept(ctx context.Context, g goal) bool {
	ctx, cancel := context.WithTimeout(ctx, withdrawStepTimeout)
	defer cancel()
	for _, h := range w.objects(func(h held) bool { return w.satisfies(h, g) && h.Complete && (h.Checked || w.Check == nil) }) {
		if w.usable(ctx, h.ID) {
			return w.switchTo(ctx, h.ID) == nil
		}
	}
	return false
}

// restoreCurrent makes the platform agree with the journal, which a kill during a switch leaves behind. No version is
// current afterwards if the journal's is revoked or gone.
func (w *worker) restoreCurrent(ctx context.Context) error {
	for _, h := range w.objects(func(h held) bool { return h.current && !h.Revoked }) {
		if state, err := w.Driver.Inspect(ctx, h.Object); err != nil {
			return fmt.Errorf("inspect version %s: %w", h.Version, err)
		} else if state == driver.Installed {
			return w.switchTo(ctx, h.ID)
		}
	}
	return w.switchToNone(ctx)
}

// withdrawObject blocks a revoked object. The caller has its lock.
func (w *worker) withdrawObject(ctx context.Context, h held) error {
	state, err := w.inspect(ctx, h.Object)
	if err != nil || state == driver.Absent {
		return err
	}
	if state == driver.Partial {
		if err = w.remove(ctx, h); err == nil {
			return nil
		}
		// A partial object may still be usable, so it is blocked whatever has stopped its removal. tidy tries that again.
		if !errors.Is(err, driver.ErrInUse) {
			w.log.Warn("blocking a revoked version that could not be removed", "error", err)
		}
	}
	if err := w.Driver.Withdraw(ctx, h.Object); err != nil {
		return fmt.Errorf("withdraw revoked version %s: %w", h.Release.Version, err)
	}
	w.log.Warn("withdrew a revoked version", "version", h.Release.Version, "object", h.ID)
	w.updateObject(h.ID, func(o *object) { o.Withdrawn = o.Revoked })
	if state, err = w.inspect(ctx, h.Object); err == nil && state == driver.Absent {
		w.forget(h.ID)
	}
	return err
}

// remove deletes an object from the platform and the journal. The caller has its lock.
func (w *worker) remove(ctx context.Context, h held) error {
	if err := w.Driver.Remove(ctx, h.Object); err != nil {
		return fmt.Errorf("remove version %s: %w", h.Release.Version, err)
	}
	w.forget(h.ID)
	w.log.Info("removed", "version", h.Release.Version, "object", h.ID)
	return nil
}

// tidy inspects the objects that are not current, and removes partial ones, those beyond Keep and unwanted downloads.
// A wanted version that is not current yet does not count towards Keep.
func (w *worker) tidy(ctx context.Context, g goal, switched bool) (errs error) {
	if switched {
		w.sweep(nil)
	} else {
		w.sweep(w.downloadsOf(g))
	}

	kept := len(w.objects(func(h held) bool { return h.current }))
	for _, h := range duplicatesLast(w.objects(func(h held) bool { return h.current || switched || !w.satisfies(h, g) })) {
		if h.current {
			continue
		}

		var state driver.State
		err := w.withObject(ctx, h.ID, func(h held) (err error) {
			state, err = w.inspectOrExpire(ctx, h)
			return err
		})
		switch {
		case err != nil || state == driver.Absent:
		case state == driver.Installed && (w.Keep == 0 || kept < w.Keep):
			kept++
		default:
			if !switched {
				if err := w.restoreCurrent(ctx); err != nil {
					return errors.Join(errs, err)
				}
			}
			err = w.withObject(ctx, h.ID, func(h held) error { return w.prune(ctx, h) })
		}
		errs = errors.Join(errs, err)
	}
	return errs
}

// duplicatesLast moves further objects of one version behind the other unrevoked ones. A change of the driver's settings
// installs the current version again, and its old object must not take the place of the version for a rollback.
func duplicatesLast(objects []held) []held {
	var first, last []held
	for _, h := range objects {
		if h.Revoked || slices.ContainsFunc(first, func(f held) bool { return f.Complete && f.Release.Version == h.Release.Version }) {
			last = append(last, h)
		} else {
			first = append(first, h)
		}
	}
	return append(first, last...)
}

// prune removes an object, or leaves it to the other names that need it. The caller has its lock.
func (w *worker) prune(ctx context.Context, h held) error {
	if h.neededElsewhere {
		w.updateObject(h.ID, func(o *object) { delete(o.Uses, w.key) })
		return nil
	}
	err := w.removeIntoSpare(ctx, h)
	if errors.Is(err, driver.ErrInUse) {
		if !w.inUse[h.ID] {
			w.log.Info("keeping a version that may be in use", "reason", err)
		}
		w.inUse[h.ID] = true
		return nil
	}
	return err
}
