package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"loggia/agent/follow"
	"loggia/agent/uplink"
	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/httpclient"
	"loggia/internal/printable"
)

const (
	// auditInterval is how often a worker compares the platform with the journal while nothing changes.
	auditInterval = 10 * time.Minute
	// maxQuietFailures is the number of consecutive network failures of an update that are not reported as its failure.
	maxQuietFailures = 2
)

var retryPolicy = backoff.Policy{Base: 5 * time.Second, Max: 10 * time.Minute}

// errOutdated ends a pass whose lookup no longer holds.
var errOutdated = errors.New("the wanted version or a revocation has changed")

// worker reconciles one followed name.
type worker struct {
	Image
	agent         *agent
	key, imageKey string
	followed      follow.Name
	entry         *entry // guarded by agent.mu
	log           *slog.Logger
	retired       bool   // the name is no longer in the configuration
	stop          func() // ends it and waits for that; nil until it runs

	retryNow    atomic.Bool
	delaysRetry bool // the retry is acknowledged only after its next pass; guarded by agent.mu

	wake         chan struct{}
	disconnected atomic.Bool // it waits for the cluster, so that any successful report wakes it
	searched     time.Time   // when the last complete search ended
	searchErr    error
	inspected    time.Time // the objects of a retired name
	diskWasFull  bool
	freeTried    int64           // the most free space with which a download has started since the last complete one
	inUse        map[string]bool // the objects that were logged as in use
	attempts
}

// attempts is what a worker knows about its work on one release.
type attempts struct {
	release         follow.Release
	audited         time.Time // the end of the last pass, if it succeeded
	failures        int
	networkFailures int
	waitLogged      bool
	retryAt         time.Time
	updateErr       error // not retried before retryAt
}

func newWorker(a *agent, image Image) *worker {
	return &worker{
		Image:    image,
		agent:    a,
		key:      image.Key(),
		imageKey: strings.ToLower(image.Gallery + "/" + image.Image),
		followed: follow.Name{Gallery: image.Gallery, Image: image.Image, Version: image.Channel},
		entry:    a.journal.Entries[image.Key()],
		wake:     make(chan struct{}, 1),
		inUse:    map[string]bool{},
		log:      a.Log.With("follow", image.Follow(), "driver", image.DriverName),
	}
}

func (w *worker) wakeUp() {
	w.agent.link.SetBusy(w.key, true)
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *worker) run(ctx context.Context) error {
	warn := func(err error) { w.log.Warn("not up to date", "error", err) }
	if !w.agent.Once {
		return follow.Loop{Check: w.reconcile, Delay: w.delay, Wake: w.wake, Warn: warn}.Run(ctx)
	}
	err := w.reconcile(ctx)
	if err != nil && ctx.Err() == nil {
		// A failed check is not logged here, because the returned error already shows its result.
		if !errors.As(err, new(checkError)) {
			warn(err)
		}
		return fmt.Errorf("%s: %w", w.Follow(), err)
	}
	return nil
}

func (w *worker) delay(err error) time.Duration {
	if err == nil {
		w.failures = 0
		w.retryAt = time.Time{}
		return uplink.Jitter(auditInterval)
	}
	if !time.Now().Before(w.retryAt) {
		w.retryAt = time.Now().Add(max(uplink.Jitter(retryPolicy.Ceiling(w.failures)), client.RetryAfter(err)))
		w.failures++
	}
	return time.Until(w.retryAt)
}

// reconcile runs passes until one is not overtaken by a change.
func (w *worker) reconcile(ctx context.Context) error {
	defer func() { w.agent.link.SetBusy(w.key, len(w.wake) > 0 && ctx.Err() == nil) }()
	for retried := false; ; {
		select {
		case <-w.wake: // the lookup covers it
		default:
		}
		if w.retryNow.Swap(false) {
			w.attempts = attempts{release: w.release}
			retried = true
		}
		w.searchErr = w.search(ctx)
		if w.searchErr != nil {
			w.audited = time.Time{}
		}
		err := w.pass(ctx, w.lookup(ctx))
		if ctx.Err() != nil {
			return err
		}
		if !errors.Is(err, errOutdated) && !w.retryNow.Load() {
			if retried {
				w.agent.update(func() { w.delaysRetry = w.delaysRetry && w.retryNow.Load() })
			}
			return err
		}
	}
}

// pass does what a lookup calls for. Withdrawals come first, and need neither the cluster nor a replacement.
func (w *worker) pass(ctx context.Context, g goal) error {
	if !g.unknown() && !g.release.Same(w.release) {
		w.attempts = attempts{release: g.release}
	}

	w.reviewSpare(g)
	revoked := w.objects(needsWithdrawal)
	if g.err == nil && len(revoked) == 0 && time.Since(w.audited) < auditInterval {
		return nil
	}
	if !g.unknown() || len(revoked) > 0 {
		w.audited = time.Time{}
	}

	// A failure matters only to the drivers that use the directory, and they report it.
	_ = os.MkdirAll(w.WorkDir(w.agent.State), 0o700)
	if g.err == nil {
		g.urgent = w.isUrgent(g)
		if !g.urgent {
			g.window = w.Window.closedAt(time.Now())
		}
		w.setTarget(g)
	}

	var withdrawErr, updateErr, tidyErr, fallbackErr error
	outdated := len(revoked) > 0 &&
		w.interruptible(ctx, g, revoked, func(ctx context.Context) { withdrawErr = w.withdraw(ctx, g, revoked) })
	switch {
	case outdated:
	case g.err == nil:
		outdated = w.interruptible(ctx, g, revoked, func(ctx context.Context) {
			if updateErr = w.updateWithBackoff(ctx, g); !errors.Is(updateErr, errOutdated) && ctx.Err() == nil {
				tidyErr = w.tidy(ctx, g, updateErr == nil)
			}
		})
	case w.retired:
		outdated = w.interruptible(ctx, g, revoked, w.inspectRetired)
	case follow.Withdrawn(g.err):
		w.sweep(nil)
		outdated = len(w.objects(isAbsentRevoked)) > 0 &&
			w.interruptible(ctx, g, revoked, func(ctx context.Context) { tidyErr = w.inspectAbsentRevoked(ctx) })
	}

	if failed := cmp.Or(g.err, updateErr); !outdated && failed != nil && !errors.Is(failed, errOutdated) && w.needsFallback(g) {
		outdated = w.interruptible(ctx, g, revoked, func(ctx context.Context) { fallbackErr = w.fallBack(ctx, g) })
	}

	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case outdated || w.revokedSince(revoked) || errors.Is(errors.Join(withdrawErr, updateErr, tidyErr, fallbackErr), errOutdated):
		return errOutdated
	}
	if errors.Is(g.err, errRetired) {
		g.err = nil
	}
	return w.conclude(g, updateErr, errors.Join(withdrawErr, w.searchErr, tidyErr, fallbackErr, w.agent.commit(func() {})))
}

// interruptible runs work, and cancels it if the wanted version changes or another held version is revoked.
func (w *worker) interruptible(ctx context.Context, g goal, revoked []held, work func(context.Context)) (outdated bool) {
	_ = follow.Supervise(ctx, func(ctx context.Context) error { work(ctx); return nil }, w.wake, func() error {
		now := w.lookup(ctx)
		outdated = !now.unknown() && !now.release.Same(g.release) || w.revokedSince(revoked)
		if outdated {
			return errOutdated
		}
		return nil
	})
	return outdated
}

// revokedSince reports whether an object other than the known ones needs to be withdrawn.
func (w *worker) revokedSince(known []held) bool {
	return slices.ContainsFunc(w.objects(needsWithdrawal), func(h held) bool {
		return !slices.ContainsFunc(known, func(k held) bool { return k.ID == h.ID })
	})
}

// updateWithBackoff keeps the changes of other names from repeating a failed installation or check too early.
func (w *worker) updateWithBackoff(ctx context.Context, g goal) error {
	if w.updateErr != nil && time.Now().Before(w.retryAt) {
		return w.updateErr
	}
	err := w.update(ctx, g)
	w.updateErr = nil
	switch {
	case err == nil || ctx.Err() != nil || errors.Is(err, errOutdated) || errors.Is(err, errWindowClosed) || errors.Is(err, errHeld):
		w.networkFailures = 0
	case errors.Is(err, gallery.ErrLimit):
		w.updateErr = err
	case isOverload(err):
		w.disconnected.Store(true)
	case isNetworkError(err):
		w.networkFailures++
		w.disconnected.Store(true)
	default:
		w.updateErr = err
	}
	return err
}

func isNetworkError(err error) bool {
	return errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrNoLeader) ||
		errors.Is(err, gallery.ErrUnauthenticated) || errors.Is(err, client.ErrRejected)
}

// isOverload reports whether a node has responded with 429 or 503, which both ask the caller to come back later. The errors
// that the client makes for the network and for proxies have an Op, and those of a response have none.
func isOverload(err error) bool {
	e, ok := errors.AsType[*gallery.Error](err)
	return client.RetryAfter(err) > 0 || errors.Is(err, httpclient.ErrDeferred) ||
		ok && !errors.Is(err, client.ErrRejected) && (isOverload(e.Err) ||
			e.Op == "" && (e.Kind == gallery.ErrLimit || e.Kind == gallery.ErrUnavailable || e.Kind == gallery.ErrNoLeader))
}

// setTarget reports the version that the worker is about to install. An error about another version no longer applies,
// and neither does that of an earlier lookup, such as for a missing signature.
func (w *worker) setTarget(g goal) {
	if len(w.objects(func(h held) bool { return h.current && h.Complete && w.satisfies(h, g) })) > 0 {
		return
	}
	w.agent.update(func() {
		if w.entry.Target != g.version.Name || w.entry.TargetContent != g.content() || w.entry.Refused {
			w.entry.TargetContent = g.content()
			w.entry.Target = g.version.Name
			w.entry.Error = ""
			w.entry.Refused = false
			w.entry.Window = g.window // until it is certain that no download is needed
		} else if g.window == "" {
			w.entry.Window = ""
		}
	})
}

// conclude reports the result of a pass. Only what is wrong with this host is its Error, which fails a rollout. An
// unreachable or overloaded cluster is not, and neither is a name that has no version.
func (w *worker) conclude(g goal, updateErr, failure error) error {
	waiting := error(nil)
	window := ""
	if errors.Is(updateErr, errWindowClosed) {
		waiting = updateErr
		window = g.window
		updateErr = nil
	} else if errors.Is(updateErr, errHeld) {
		waiting = updateErr
		updateErr = nil
	}

	all := errors.Join(failure, g.err, updateErr)
	if !g.unknown() && !g.missing() {
		failure = errors.Join(failure, g.err)
	}
	if !isOverload(updateErr) && (!isNetworkError(updateErr) || w.networkFailures > maxQuietFailures) {
		failure = errors.Join(failure, updateErr)
	}
	if g.unknown() && failure == nil {
		return all
	}

	w.agent.update(func() {
		e := w.entry
		if text := errorText(cmp.Or(failure, all)); text != "" {
			if e.Error == "" && (failure != nil || text != e.LastError) {
				e.ErrorTime = time.Now().UTC().Truncate(time.Second)
			}
			e.LastError = text
		}
		e.Error = errorText(failure)
		e.ErrorCode = errorCode(g, failure)
		e.Refused = failure != nil && g.err != nil
		switch {
		case g.unknown():
		case cmp.Or(g.err, updateErr, waiting, w.searchErr) == nil: // after a failed search, the platform may offer anything
			e.Target = ""
			e.Window = ""
			e.Replacing = e.Replacing && !slices.ContainsFunc(w.viewAll(), func(h held) bool { return h.current && !h.Revoked })
		case waiting != nil || failure != nil || e.Target != g.version.Name:
			e.Target = g.version.Name
			e.TargetContent = g.content()
			e.Window = window
		}
	})

	if errors.Is(waiting, errHeld) {
		w.log.Info("not switching until the rollout resumes", "version", g.version.Name)
		return all
	}
	if waiting != nil && w.agent.Once {
		return errors.Join(all, waiting)
	} else if waiting != nil {
		if !w.waitLogged {
			w.log.Info("waiting for the download window", "version", g.version.Name, "window", window)
		}
		w.waitLogged = true
		return all
	}

	if g.empty() && failure == nil {
		w.log.Warn("there is no version to install", "reason", g.err)
		return nil
	}
	if all == nil {
		w.audited = time.Now()
	}
	return all
}

func errorCode(g goal, failure error) string {
	switch {
	case failure == nil:
		return ""
	case errors.As(failure, new(checkError)):
		return v1.ReportErrorCheck
	case errors.Is(g.err, gallery.ErrVerification):
		return v1.ReportErrorSignature
	}
	return v1.ReportErrorOther
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	if failed, ok := errors.AsType[checkError](err); ok {
		text = strings.Replace(text, failed.Error(), failed.withOutput(), 1)
	}
	return truncate(printable.Line(strings.ReplaceAll(text, "\n", "; ")))
}
