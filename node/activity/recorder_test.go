package activity

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/nodetest"
)

func TestNoFloodHidesADownload(t *testing.T) {
	download := gallery.Event{Category: gallery.CategoryDataAccess, Status: gallery.EventSucceeded, Caller: "bob", Resource: "secret"}
	for _, category := range []string{gallery.CategoryAdministrative, gallery.CategoryDataAccess} {
		logged := 0
		r := NewRecorder(nodetest.Log(func(_ context.Context, c command.Command) (command.Result, error) {
			for _, e := range c.(*command.ActivityReport).Events {
				if e.Resource == download.Resource && e.Caller == download.Caller {
					logged += e.Count
				}
			}
			return command.Result{}, nil
		}), steady.System{}, slog.New(slog.DiscardHandler))
		for i := range 3 * maxSuccesses { // fills the window and the queue
			if i%maxSuccesses == 0 {
				r.endWindow()
			}
			r.Record(gallery.Event{Category: category, Status: gallery.EventSucceeded, Caller: "bob", Resource: fmt.Sprint(i)})
		}
		r.Record(download)
		r.Record(download)
		if r.Drain(t.Context()); logged != 2 {
			t.Errorf("after a flood of %s events, %d of 2 downloads are logged", category, logged)
		}
	}
}
