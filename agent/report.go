package agent

import (
	"cmp"
	"reflect"
	"runtime"
	"slices"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/hostreport"
)

// publishReport wakes the long poll if the journal's change shows in the report. The caller holds the lock.
func (a *agent) publishReport() {
	var images []v1.ImageReport
	a.unlisted = nil
	patterns := a.patternReports()
	followed := 0

	for _, w := range a.workers { // the retired ones are last
		r := w.report()
		if !w.retired {
			followed++
		}
		offered := slices.ContainsFunc(r.Versions, func(v v1.HeldVersion) bool { return !v.Withdrawn })
		if !w.retired || len(images)+len(patterns) < v1.MaxReportImages && (offered || r.Error != "") {
			images = append(images, r)
		} else {
			r.Versions = nil
		}

		for _, h := range w.viewWithSpare() {
			held := v1.HeldVersion{Version: h.Release.Version, Root: h.Disks[0].Root}
			if !h.Revoked && !slices.Contains(r.Versions, held) && len(a.unlisted) < v1.MaxSyncUnlisted {
				a.unlisted = append(a.unlisted, v1.RevokedVersion{Follow: r.Follow, Version: held.Version, Root: held.Root})
			}
		}
	}
	images = slices.Insert(images, followed, patterns...)

	retry := a.retry
	if slices.ContainsFunc(a.workers, func(w *worker) bool { return w.delaysRetry }) {
		retry = a.journal.Retry
	}
	if !reflect.DeepEqual(images, a.reported) || retry != a.journal.Retry {
		a.reported = images
		a.journal.Retry = retry
		a.sequence++
		close(a.changed)
		a.changed = make(chan struct{})
	}
}

// report returns the present report, and a channel that is closed when it changes.
func (a *agent) report() (v1.AgentReport, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()

	r := v1.AgentReport{
		Machine:    a.journal.Machine,
		Session:    a.session,
		Sequence:   a.sequence,
		Hostname:   a.Hostname,
		Agent:      a.Version,
		Platform:   runtime.GOOS + "/" + runtime.GOARCH,
		Once:       a.Once,
		Region:     cmp.Or(a.Region, a.learned.Region),
		Connection: a.known(),
		Retry:      a.journal.Retry,
	}

	for i, image := range a.reported {
		switch {
		case image.Retired:
			r.RetiredImages = append(r.RetiredImages, image)
		case i < v1.MaxReportImages:
			r.Images = append(r.Images, image)
		case r.Overflow == nil:
			r.Overflow = &image
		}
	}
	for _, p := range a.patterns {
		r.Patterns = append(r.Patterns, p.Follow())
	}
	return r, a.changed
}

func (a *agent) unlistedVersions() []v1.RevokedVersion {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unlisted
}

// report describes one name. If it has too many versions, the current one and those that await withdrawal come first.
// The caller holds the lock.
func (w *worker) report() v1.ImageReport {
	e := w.entry
	r := v1.ImageReport{
		Follow:    w.Follow(),
		Driver:    w.DriverName,
		Target:    e.Target,
		Error:     e.Error,
		LastError: e.LastError,
		ErrorTime: e.ErrorTime,
		Retired:   w.retired,
		Check:     gallery.HostCheckNone,
	}

	if w.Check != nil {
		r.Check = gallery.HostCheckConfigured
	}
	if r.Error != "" {
		r.ErrorCode = e.ErrorCode
	}

	all := w.viewAll()
	slices.SortStableFunc(all, func(a, b held) int {
		return cmp.Or(trueFirst(a.current, b.current), trueFirst(a.Revoked && !a.Withdrawn, b.Revoked && !b.Withdrawn))
	})
	for _, h := range all {
		version := v1.HeldVersion{Version: h.Release.Version, Root: h.Disks[0].Root, Withdrawn: h.Withdrawn && !h.current}
		if !h.Complete || len(r.Versions) == v1.MaxReportVersions || slices.Contains(r.Versions, version) {
			continue
		}
		r.Versions = append(r.Versions, version)
		if h.current && version.Root != "" { // without a root, its content is unknown
			r.Current, r.CurrentContent = version.Version, hostreport.Content(h.Release.Roots)
			if h.Passed && w.Check != nil {
				r.Check = gallery.HostCheckPassed
			}
		}
	}

	if r.Target == r.Current && r.Error == "" && e.Window == "" && len(all) > 0 && all[0].Release.Same(e.Offered) {
		r.Target = "" // only pruning is left
	}
	if r.Target != "" {
		r.Window = e.Window
		r.TargetContent = e.TargetContent
	}
	return r
}

func truncate(text string) string { return hostreport.ShortenFailure(text, v1.MaxReportError) }
