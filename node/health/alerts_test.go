package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// alertLog plays a leader that scans at the usual interval and logs what is due.
type alertLog struct {
	t      *testing.T
	alerts *Alerts
	now    time.Time
	open   map[string]gallery.Event

	reporters map[string]gallery.NodeID
	reaches   map[gallery.NodeID]bool
}

func newAlertLog(t *testing.T) *alertLog {
	l := &alertLog{t: t, alerts: newAlerts(), now: time.Unix(1e9, 0), open: map[string]gallery.Event{}}
	l.expect("", 2*restartTime)
	return l
}

// run lists problems for some time, and returns the events.
func (l *alertLog) run(d time.Duration, problems ...v1.Problem) (events []gallery.Event) {
	for range d / scanInterval {
		l.now = l.now.Add(scanInterval)
		l.alerts.observe(scan{slices.Clone(problems), l.reporters, l.reaches}, l.now)
		for _, e := range l.alerts.Due(l.open) {
			events = append(events, e)
			if delete(l.open, e.CorrelationID); e.Operation == gallery.AlertProblemOpened {
				l.open[e.CorrelationID] = e
			}
		}
	}
	return events
}

// expect is run, and compares the events with a list of +CODE for opened and -CODE for resolved problems.
func (l *alertLog) expect(want string, d time.Duration, problems ...v1.Problem) {
	l.t.Helper()
	signs := map[string]string{gallery.AlertProblemOpened: "+", gallery.AlertProblemResolved: "-"}
	var got []string
	for _, e := range l.run(d, problems...) {
		got = append(got, signs[e.Operation]+e.Code)
	}
	if strings.Join(got, " ") != want {
		l.t.Errorf("got %v, want [%s]", got, want)
	}
}

func storeProblem(kind *Kind) v1.Problem {
	return kind.New(v1.Problem{Subject: "a/main", Store: "a/main", Node: "n", Detail: "secret"})
}

func TestOutageIsTwoAlerts(t *testing.T) {
	l := newAlertLog(t)
	node, store, stuck := NodeProblem(v1.Member{Address: "n"}), storeProblem(StoreDown), storeProblem(ReplicationStuck)
	l.expect("", restartTime, node, store) // a restart
	l.expect("", time.Hour)

	l.expect("+node-down", time.Hour, node, store, stuck)
	l.expect("", scanInterval, store, stuck)
	l.expect("", time.Hour, node, store, stuck)
	l.alerts = newAlerts() // a leader that has just started, and does not know of the outage yet
	l.expect("", restartTime)
	l.expect("", time.Hour, node, store, stuck)
	l.expect("-node-down", restartTime, store, stuck)
	l.expect("", restartTime/2, stuck)
	l.expect("", time.Hour)
}

func TestEffectThatOutlastsItsCauseIsAnnounced(t *testing.T) {
	l := newAlertLog(t)
	l.expect("+store-down", time.Hour, storeProblem(StoreDown), storeProblem(GCStopped))
	l.expect("-store-down +gc-stopped", time.Hour, storeProblem(GCStopped))
}

func TestNodeWithoutALeaderDistrustsItsView(t *testing.T) {
	l := newAlertLog(t)
	node := NodeProblem(v1.Member{Address: "n"})
	l.expect("", time.Hour, node, LeaderProblem())
	l.expect("", 2*scanInterval, node)
}

func TestProblemOfASilentNodeStaysOpen(t *testing.T) {
	for name, members := range map[string]map[gallery.NodeID]bool{"it returns": {"n": true}, "it is removed": {}} {
		t.Run(name, func(t *testing.T) {
			l := newAlertLog(t)
			p := OpenFiles.New(v1.Problem{Subject: "n"})
			l.reporters, l.reaches = map[string]gallery.NodeID{p.ID: "n"}, map[gallery.NodeID]bool{"n": true}
			l.expect("+open-files", time.Hour, p)
			l.alerts, l.reporters, l.reaches = newAlerts(), nil, map[gallery.NodeID]bool{"n": false}
			l.expect("", time.Hour)
			l.reaches = members
			l.expect("-open-files", 2*restartTime)
		})
	}
}

func TestWorseProblemResolvesNothing(t *testing.T) {
	l := newAlertLog(t)
	l.expect("+store-full", time.Hour, storeProblem(StoreFull))
	l.expect("+store-down", time.Hour, storeProblem(StoreDown))
	l.expect("-store-down", time.Hour, storeProblem(StoreFull))
	l.expect("-store-full", time.Hour)
}

func TestQuietKindsRaiseNoAlert(t *testing.T) {
	newAlertLog(t).expect("", time.Hour, NoLatest.New(v1.Problem{}), RolloutStopped.New(v1.Problem{}))
}

func TestNumerousProblemsAreCountedForEachSubscription(t *testing.T) {
	problems := []v1.Problem{DataDamaged.New(v1.Problem{Subject: "quiet", Subscription: "b", Detail: "secret"})}
	for i := range 500 {
		problems = append(problems, DataDamaged.New(v1.Problem{Subject: fmt.Sprint(i), Subscription: "a"}))
	}
	events := newAlertLog(t).run(time.Hour, problems...)
	if len(events) != maxLogged+1 || !strings.HasSuffix(events[maxLogged-1].Note, " (and 490 more)") {
		t.Fatalf("%+v", events)
	}
	if e := events[maxLogged]; !gallery.InScope("/subscriptions/b", e.Resource) || strings.Contains(fmt.Sprint(e), "secret") {
		t.Errorf("%+v", e)
	}
}

func TestEventKeepsTheSubjectOfEveryKind(t *testing.T) {
	for _, kind := range Kinds() {
		if got := subjectOf(problemEvent(kind.New(v1.Problem{Subject: "a: b"}), "")); got != "a: b" {
			t.Errorf("%s: got %q", kind.Code, got)
		}
	}
}
