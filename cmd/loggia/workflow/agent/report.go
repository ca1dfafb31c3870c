package agent

import (
	"cmp"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"loggia/api/v1"
)

// publishReport wakes the long poll if the journal's change shows in the report. The caller holds the lock.
func (a *agent) publishReport() {
	var images []v1.ImageReport
	for _, w := range a.workers {
		images = append(images, w.report())
	}
	if !reflect.DeepEqual(images, a.reported) {
		a.reported = images
		a.sequence++
		close(a.changed)
		a.changed = make(chan struct{})
	}
}

// report returns the present report, and a channel that is closed when it changes.
func (a *agent) report() (v1.AgentReport, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return v1.AgentReport{Machine: a.journal.Machine, Session: a.session, Sequence: a.sequence, Hostname: a.Hostname,
		Agent: a.Version, Platform: runtime.GOOS + "/" + runtime.GOARCH, Region: a.Region, Once: a.Once, Images: a.reported}, a.changed
}

// report describes one name. If it has too many versions, the current one and those that await withdrawal come first.
// The caller holds the lock.
func (w *worker) report() v1.ImageReport {
	e := w.entry
	r := v1.ImageReport{Follow: w.Follow(), Driver: w.DriverName, Target: e.Target, Error: e.Error, LastError: e.LastError,
		ErrorTime: e.ErrorTime}
	all := w.viewAll()
	slices.SortStableFunc(all, func(a, b held) int {
		return cmp.Or(trueFirst(a.current, b.current), trueFirst(a.Revoked && !a.Withdrawn, b.Revoked && !b.Withdrawn))
	})
	for _, h := range all {
		version := v1.HeldVersion{Version: h.Release.Version, Root: h.Disks[0].Root, Withdrawn: h.Withdrawn && !h.current}
		if !h.Complete || len(r.Versions) == v1.MaxReportVersions || slices.Contains(r.Versions, version) {
			continue
		}
		if r.Versions = append(r.Versions, version); h.current {
			r.Current = version.Version
		}
	}
	if r.Target == r.Current && r.Error == "" && len(all) > 0 && all[0].Release.Same(e.Offered) {
		r.Target = "" // only pruning is left
	}
	return r
}

// truncate cuts the middle out of a long error, since a command's last words usually say most.
func truncate(text string) string {
	const gap, half = " ... ", (v1.MaxReportError - len(" ... ")) / 2
	if len(text) <= v1.MaxReportError {
		return text
	}
	return strings.ToValidUTF8(text[:half]+gap+text[len(text)-half:], "")
}
