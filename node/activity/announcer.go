package activity

import (
	"context"
	"math"
	"slices"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
	"loggia/node/raftclient"
)

// alertsPerCommand keeps an ActivityReport with the longest notes below command.MaxSize.
const alertsPerCommand = 20

// ProblemAlerts compares the list of problems with those that the log has announced. *health.Alerts implements it.
type ProblemAlerts interface {
	Scanned() <-chan struct{}
	Due(open map[string]gallery.Event) []gallery.Event
}

// Announcer logs an event when a problem opens and when it is resolved. It runs on the leader. The log is the only
// record of what has been announced, so the next leader neither repeats nor forgets a problem.
type Announcer struct {
	Log    *Log
	Alerts ProblemAlerts
	Writer raftclient.Writer // does not forward, so a deposed leader announces nothing
}

// Run announces problems until ctx ends. The state must have all entries of earlier terms.
func (a *Announcer) Run(ctx context.Context) error {
	open := openProblems{}
	var read uint64 // the last event that open reflects
	select {
	case <-a.Alerts.Scanned(): // a scan from before this term can be older than the last leader's alerts
	default:
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.Alerts.Scanned():
		}
		if c := a.Log.State.View().Cluster(); c == nil || c.Version < feature.Alerts {
			continue
		}
		read = a.Log.followProblems(ctx, open, read)
		if ctx.Err() != nil { // open may be incomplete
			return nil
		}
		if err := a.commit(ctx, a.Alerts.Due(open)); err != nil && ctx.Err() == nil {
			a.Log.Logger.Warn("cannot log alerts about problems; will retry", "error", err)
		}
	}
}

// commit has no timeout, because an entry that committed after it would be proposed a second time.
func (a *Announcer) commit(ctx context.Context, events []gallery.Event) error {
	for batch := range slices.Chunk(events, alertsPerCommand) {
		now := a.Log.Clock.Now()
		for i := range batch {
			batch[i].Time = now
			batch[i].Truncate()
		}
		result, err := a.Writer.Propose(ctx, command.Header{Principal: "upkeep", Time: now}, &command.ActivityReport{Events: batch})
		if err != nil {
			return err
		}
		if result.Err != nil {
			return result.Err
		}
	}
	return nil
}

// openProblems has the event that opened each unresolved problem, by problem ID.
type openProblems map[string]gallery.Event

// followProblems updates open with the events after a sequence number, and returns that of the newest event. It skips
// segments that no node has, since a repeated alert does less harm than an end of all alerts.
func (l *Log) followProblems(ctx context.Context, open openProblems, after uint64) uint64 {
	v := l.State.View()
	s := newSearch(v1.ActivityQuery{Category: gallery.CategoryAlert, OldestFirst: true, Cursor: after, Limit: math.MaxInt},
		[]string{gallery.RootScope})
	for _, segment := range v.ActivitySegments() {
		if !s.overlaps(segment) || ctx.Err() != nil {
			continue
		}
		if err := l.scanSegment(ctx, s, segment); err != nil && ctx.Err() == nil {
			l.Logger.Warn("cannot read earlier alerts; some may be repeated", "error", err)
		}
	}
	s.scanEvents(v.RecentEvents())

	for _, e := range s.found {
		switch e.Operation {
		case gallery.AlertProblemOpened:
			open[e.CorrelationID] = e
		case gallery.AlertProblemResolved:
			delete(open, e.CorrelationID)
		}
	}
	return v.ActivityHead().Sequence
}
