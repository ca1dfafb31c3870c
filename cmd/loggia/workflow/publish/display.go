package publish

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	"loggia/internal/budget"
	"loggia/internal/printable"
	"loggia/internal/progress"
	transfer "loggia/transfer/publish"
)

// New returns a publisher that shares the budget of the process, and writes its progress and warnings to log.
func New(log progress.Log, cl *client.Client) Publisher {
	return Publisher{
		Budget:  budget.OfProcess(),
		Client:  cl,
		Warn:    func(message string) { log.Warnf("%s", message) },
		Created: func(message string) { log.Notef("%s", message) },
		Note:    func(message string) { log.Notef("%s", message) },
		Waiting: func(what string) (done func()) {
			log.Notef("%s", what)
			return progress.Waiting(log.Display(), "waiting")
		},
		Track: func(name, path string) Tracker {
			out := log.Display()
			return uploadBar{board: progress.NewBoard(out), out: out, name: name, path: path, started: time.Now()}
		},
	}
}

// Observed returns a publisher that also passes the progress of each upload of the sources to observe.
func (p Publisher) Observed(sources []Source, observe func(Source, transfer.Progress)) Publisher {
	track := p.Track
	p.Track = func(name, path string) Tracker {
		i := slices.IndexFunc(sources, func(s Source) bool { return s.uploadName() == name })
		if i < 0 {
			return track(name, path)
		}
		return observedTracker{track(name, path), sources[i], observe}
	}
	return p
}

type observedTracker struct {
	Tracker
	source  Source
	observe func(Source, transfer.Progress)
}

func (t observedTracker) Progress(p transfer.Progress) {
	t.Tracker.Progress(p)
	t.observe(t.source, p)
}

// uploadBar shows the upload of one disk. It implements Tracker.
type uploadBar struct {
	board      *progress.Board
	out        io.Writer
	name, path string
	started    time.Time
}

func (u uploadBar) Progress(p transfer.Progress) {
	u.board.Set(progress.Bar{
		Name:     u.name,
		Done:     p.AllocatedRead,
		Total:    p.Allocated,
		Complete: p.Allocated == 0,
		Note:     printable.Size(p.SentStored) + " sent",
	}.WithRate(u.started))
}

func (u uploadBar) Note(text string) { u.board.Set(progress.Bar{Name: u.name, Note: text}) }

func (u uploadBar) Done(result transfer.Result, err error) {
	u.board.Close()
	if err == nil {
		fmt.Fprintf(u.out, "%s: %s of data, sent %s in %s\n", u.path, printable.Size(result.Data), printable.Size(result.SentStored),
			time.Since(u.started).Round(100*time.Millisecond))
		printSharingHint(u.out, result)
	}
}

// ReportDurable logs where a published version is stored. That is the region that has received its upload, which need
// not be its home region.
func ReportDurable(log progress.Log, cl *client.Client, name string, v Result) {
	if v.Cured {
		log.Notef("%s is repaired", name)
	}
	home, stored := v.Location, strings.Join(v.ReadableIn, ", ")
	switch {
	case slices.Contains(v.ReadableIn, home):
		log.Notef("%s is durable in %s", name, home)
	case stored == "" && v.Existed:
		log.Notef("%s already exists with this content, and is still being replicated", name)
	case stored == "":
		log.Notef("%s is durable, and is still being replicated", name)
	case !v.Existed && cl.AwayFrom() == home:
		log.Notef("%s is durable in %s; region %s is unavailable, and gets it on its return", name, stored, home)
	default:
		log.Notef("%s is durable in %s", name, stored)
	}
}
