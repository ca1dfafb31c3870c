package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// reporterPrefix precedes a node's ID in the caller of an event about a problem that only this node can see.
const reporterPrefix = "node "

// hiddenBy lists the kinds that replace a problem of the same subject without ending it.
var hiddenBy = map[*Kind][]*Kind{
	StoreLow:    {StoreFull, StoreDown},
	StoreFull:   {StoreDown},
	ReadsSlow:   {ReadsFail, StoreDown},
	ReadsFail:   {StoreDown},
	WritesFail:  {ReadsFail, StoreFull, StoreDown},
	DataDamaged: {DataUnreadable},
	DiskSlow:    {DiskStalled},
}

// Alerts decides which problems the activity log announces as opened or resolved. Every node follows the list, so a new
// leader knows how long each problem has lasted. It is safe for concurrent use.
type Alerts struct {
	scanned chan struct{}

	mu        sync.Mutex
	now       time.Time                    // of the last scan
	began     time.Time                    // the first scan since this node started or knew no leader
	sightings map[string]sighting          // by problem ID
	reachable map[gallery.NodeID]time.Time // of each member: since when it is reachable, or zero
}

// sighting is a problem that is listed, or that was listed less than relapseTime ago.
type sighting struct {
	v1.Problem
	reporter  gallery.NodeID // empty if the problem follows from the cluster state or the list of members
	uncaused  time.Time      // since when it is listed without a cause, or zero
	missing   time.Time      // since when it is not listed, or zero
	wasEffect bool           // it has had a cause
}

// scan is what a node knows directly after a scan of the cluster state, when causes and effects are equally recent.
type scan struct {
	problems  []v1.Problem
	reporters map[string]gallery.NodeID // by problem ID
	reaches   map[gallery.NodeID]bool   // has all members
}

func newAlerts() *Alerts {
	return &Alerts{scanned: make(chan struct{}, 1), sightings: map[string]sighting{}}
}

// Scanned receives a value when the result of Due may have changed. It serves one receiver.
func (a *Alerts) Scanned() <-chan struct{} { return a.scanned }

// observe records a scan. It changes s.problems.
func (a *Alerts) observe(s scan, now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.now = now
	if a.began.IsZero() || slices.ContainsFunc(s.problems, func(p v1.Problem) bool { return p.Code == NoLeader.Code }) {
		a.began = now
	}

	reachable := map[gallery.NodeID]time.Time{}
	for id, reaches := range s.reaches {
		reachable[id] = time.Time{}
		if reaches {
			reachable[id] = cmp.Or(a.reachable[id], now)
		}
	}
	a.reachable = reachable

	linkCauses(s.problems)
	sightings := map[string]sighting{}
	for _, p := range s.problems {
		old := a.sightings[p.ID]
		seen := sighting{Problem: p, reporter: s.reporters[p.ID], wasEffect: old.wasEffect || p.CausedBy != ""}
		if p.CausedBy == "" {
			seen.uncaused = cmp.Or(old.uncaused, now)
		}
		sightings[p.ID] = seen
	}
	for id, old := range a.sightings {
		old.uncaused, old.missing = time.Time{}, cmp.Or(old.missing, now)
		if _, listed := sightings[id]; !listed && !a.lasted(old.missing, relapseTime) {
			sightings[id] = old
		}
	}
	a.sightings = sightings

	select {
	case a.scanned <- struct{}{}:
	default:
	}
}

func (a *Alerts) lasted(since time.Time, d time.Duration) bool {
	return !since.IsZero() && a.now.Sub(since) >= d
}

// Due returns the events that bring the activity log up to date. open has the event that opened each unresolved
// problem, by problem ID. Nothing is due until this node has had time to hear from the others.
func (a *Alerts) Due(open map[string]gallery.Event) (due []gallery.Event) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.lasted(a.began, restartTime) {
		return nil
	}

	stillOpen := map[alertGroup]int{}
	for _, id := range slices.Sorted(maps.Keys(open)) {
		e := open[id]
		if !a.isResolved(e) {
			stillOpen[groupOf(e)]++
			continue
		}
		resolved := problemEvent(v1.Problem{ID: id, Code: e.Code, Subject: subjectOf(e)}, "")
		resolved.Operation = gallery.AlertProblemResolved
		resolved.Status = gallery.EventSucceeded
		resolved.Resource = e.Resource
		due = append(due, resolved)
	}
	return append(due, a.opened(open, stillOpen)...)
}

// opened returns the events for new problems. Of a kind that the list summarizes, a subscription has at most maxLogged
// open at a time, and the last event counts the rest. counts has those that are open already, and is changed.
func (a *Alerts) opened(open map[string]gallery.Event, counts map[alertGroup]int) (events []gallery.Event) {
	var problems []sighting
	for id, s := range a.sightings {
		if _, announced := open[id]; !announced && a.isAlarming(s) {
			problems = append(problems, s)
		}
	}
	slices.SortFunc(problems, func(x, y sighting) int {
		return cmp.Or(kindOf(x.Problem).rank-kindOf(y.Problem).rank, cmp.Compare(x.Subject, y.Subject), cmp.Compare(x.ID, y.ID))
	})

	last, omitted := map[alertGroup]int{}, map[alertGroup]int{}
	for _, s := range problems {
		e := problemEvent(s.Problem, s.reporter)
		group := groupOf(e)
		counts[group]++
		if counts[group] > maxLogged && kindOf(s.Problem).plural != "" {
			omitted[group]++
			continue
		}
		last[group] = len(events)
		events = append(events, e)
	}
	for group, i := range last {
		if omitted[group] > 0 {
			events[i].Note += fmt.Sprintf(" (and %d more)", omitted[group])
		}
	}
	return events
}

// isAlarming reports whether a problem has been without a cause for long enough to be announced.
func (a *Alerts) isAlarming(s sighting) bool {
	kind := kindOf(s.Problem)
	if kind.Alert == NoAlert || kind == RolloutStopped { // the rollout has logged its own alert
		return false
	}
	delay := max(relapseTime, kind.logDelay)
	if s.wasEffect {
		delay = max(delay, restartTime)
	}
	return a.lasted(s.uncaused, delay)
}

// isResolved reports whether the problem of an event is known to have ended. It is not enough that the list lacks it:
// the node that reported it may be silent, or a worse problem may have taken its place.
func (a *Alerts) isResolved(e gallery.Event) bool {
	if _, listed := a.sightings[e.CorrelationID]; listed {
		return false
	}
	reporter := gallery.NodeID(strings.TrimPrefix(e.Caller, reporterPrefix))
	if since, member := a.reachable[reporter]; member && !a.lasted(since, restartTime) {
		return false
	}
	subject := subjectOf(e)
	for _, worse := range hiddenBy[kindOf(v1.Problem{Code: e.Code})] {
		for _, s := range a.sightings {
			if s.Code == worse.Code && s.Subject == subject {
				return false
			}
		}
	}
	return true
}

// problemEvent returns the event that opens a problem. It omits the detail, which can quote errors.
func problemEvent(p v1.Problem, reporter gallery.NodeID) gallery.Event {
	e := gallery.Event{
		Category:  gallery.CategoryAlert,
		Operation: gallery.AlertProblemOpened,
		Resource:  "/providers/" + gallery.ProblemType + "/" + p.ID,
		Status:    gallery.EventFailed,
		Code:      p.Code,
		Origin:    gallery.Origin{CorrelationID: p.ID, Note: p.Subject + ": " + cmp.Or(kindOf(p).Meaning, p.Code)},
	}
	if p.Subscription != "" {
		e.Resource = gallery.SubscriptionID(p.Subscription).Scope() + e.Resource
	}
	if reporter != "" {
		e.Caller = reporterPrefix + string(reporter)
	}
	return e
}

// subjectOf returns the subject in the note of a problemEvent.
func subjectOf(e gallery.Event) string { return e.Note[:max(strings.LastIndex(e.Note, ": "), 0)] }

// alertGroup identifies the problems of one kind in one subscription, or in the cluster.
type alertGroup struct{ code, scope string }

func groupOf(e gallery.Event) alertGroup {
	return alertGroup{e.Code, strings.TrimSuffix(e.Resource, e.CorrelationID)}
}
