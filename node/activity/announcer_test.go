package activity

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/nodetest"
)

func problemAlert(operation, id string) gallery.Event {
	return gallery.Event{Time: time.Now(), Category: gallery.CategoryAlert, Operation: operation, Resource: "/providers/" + id,
		Origin: gallery.Origin{CorrelationID: id}}
}

func TestOpenProblemsAreReadFromSegments(t *testing.T) {
	l := newTestLog(t)
	report := func(events ...gallery.Event) { l.apply(&command.ActivityReport{Events: events}) }
	report(problemAlert(gallery.AlertProblemOpened, "oldest"))
	l.fill(gallery.EventsPerSegment)
	report(problemAlert(gallery.AlertProblemOpened, "archived"), problemAlert(gallery.AlertProblemOpened, "ended"))
	l.fill(gallery.EventsPerSegment)
	report(problemAlert(gallery.AlertProblemResolved, "ended"), problemAlert(gallery.AlertProblemOpened, "recent"))

	expect := func(want string) {
		t.Helper()
		open := openProblems{}
		read := l.followProblems(t.Context(), open, 0)
		if got := fmt.Sprint(slices.Sorted(maps.Keys(open))); got != want || read != l.State.View().ActivityHead().Sequence {
			t.Errorf("got %s up to event %d, want %s", got, read, want)
		}
	}
	expect("[archived oldest recent]")
	if err := os.Remove(l.Archive.path(l.State.View().ActivitySegments()[0])); err != nil {
		t.Fatal(err)
	}
	expect("[archived recent]")
}

// sizeCheck is a raftclient.Writer that only encodes.
type sizeCheck struct{ events int }

func (w *sizeCheck) Propose(_ context.Context, h command.Header, c command.Command) (command.Result, error) {
	w.events += len(c.(*command.ActivityReport).Events)
	_, err := command.Encode(h, c)
	return command.Result{}, err
}

func TestManyLongAlertsFitIntoCommands(t *testing.T) {
	e := problemAlert(gallery.AlertProblemOpened, "0123456789abcdef")
	e.Resource, e.Caller, e.Note = strings.Repeat("r", 120), strings.Repeat("c", 50), strings.Repeat("n", 5000)
	writer := &sizeCheck{}
	a := Announcer{Log: newTestLog(t).Log, Writer: writer}
	if err := a.commit(t.Context(), slices.Repeat([]gallery.Event{e}, 100)); err != nil || writer.events != 100 {
		t.Errorf("%d events: %v", writer.events, err)
	}
}

func TestEventsOfOtherCategoriesCostAnExportNoRaftEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLog(t)
		l.apply(&command.DiagnosticPut{Setting: gallery.DiagnosticSetting{Scope: "/", Name: "chat", Destination: "chat",
			Categories: []string{gallery.CategoryAlert}}})
		l.fill(1100)
		l.apply(&command.ActivityReport{Events: []gallery.Event{problemAlert(gallery.AlertProblemOpened, "p")}})
		l.fill(500)
		before, received := l.State.View().Index(), 0
		d := Delivery{Log: l.Log, Reports: nodetest.Log(l.report)}
		d.Destinations = sender(func(_ context.Context, _ *gallery.DiagnosticSetting, events []gallery.Event) error {
			received += len(events)
			return nil
		})
		term, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := d.Run(term); err != nil || received != 1 || l.State.View().Index() != before+1 {
			t.Errorf("%d events with %d entries: %v", received, l.State.View().Index()-before, err)
		}
	})
}
