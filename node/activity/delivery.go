package activity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/backoff"
	"loggia/node/activity/destination"
	"loggia/node/config"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
)

const (
	deliveryInterval = time.Second
	maxDeliveryDelay = time.Minute
	deliveryTimeout  = 30 * time.Second
	deliveryBatch    = 200 // events
	// maxSkipped is how many events an export passes over before their position is worth a Raft entry. The next leader
	// reads them again.
	maxSkipped = 16 * gallery.EventsPerSegment
)

// Sender delivers events to the destination of a setting. Destinations implements it.
type Sender interface {
	Send(context.Context, *gallery.DiagnosticSetting, []gallery.Event) error
}

// Delivery sends events to the destinations of all diagnostic settings. It runs on the leader. A setting's position is
// committed only after its destination has acknowledged the events, so each event arrives at least once.
type Delivery struct {
	Log          *Log
	Destinations Sender
	Reports      raftclient.Reporter
}

// Run keeps one worker for each setting, so that a slow destination delays no other.
func (d *Delivery) Run(ctx context.Context) error {
	return schedule.Workers[uint64, *gallery.DiagnosticSetting]{
		State: d.Log.State,
		List:  (*state.View).AllDiagnosticSettings,
		Key:   func(s *gallery.DiagnosticSetting) uint64 { return s.ETag }, // no two settings share one
		Work:  d.follow,
	}.Run(ctx)
}

// follow delivers until the setting is replaced or deleted.
func (d *Delivery) follow(ctx context.Context, setting *gallery.DiagnosticSetting) {
	var skipped uint64
	for delay := time.Duration(0); backoff.Sleep(ctx, delay) == nil; {
		s := d.Log.State.View().DiagnosticSetting(setting.Scope, setting.Name)
		if s == nil || s.ETag != setting.ETag {
			return
		}
		more, err := d.deliverBatch(ctx, s, &skipped)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			delay = min(2*delay+deliveryInterval, maxDeliveryDelay)
			if stopped, ok := errors.AsType[*destination.Interrupted](err); ok && stopped.RetryAfter > 0 {
				delay = max(stopped.RetryAfter, deliveryInterval)
			}
			d.Log.Logger.Warn("cannot deliver activity events; will retry", "setting", s.ID(), "in", delay, "error", err)
			if s.FailingSince.IsZero() { // if this report fails, the next attempt repeats it
				_, _ = d.Reports.Report(ctx, &command.DiagnosticProgress{Scope: s.Scope, Name: s.Name, ETag: s.ETag, Failed: true})
			}
		case more:
			delay = 0
		default:
			delay = deliveryInterval
		}
	}
}

// deliverBatch sends the next events. *skipped is an uncommitted position up to which no event is left to send.
func (d *Delivery) deliverBatch(ctx context.Context, s *gallery.DiagnosticSetting, skipped *uint64) (more bool, err error) {
	limited, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	query := v1.ActivityQuery{OldestFirst: true, Cursor: max(s.Delivered, *skipped), Limit: deliveryBatch}
	page, err := d.Log.Query(limited, query, []string{s.Scope})
	if err != nil {
		return false, err
	}
	end := cmp.Or(page.Next, page.Head)
	events := slices.DeleteFunc(page.Value, func(e gallery.Event) bool { return !slices.Contains(s.Categories, e.Category) })
	if len(events) > 0 {
		err = d.Destinations.Send(limited, s, events)
	} else if end-s.Delivered < maxSkipped && s.FailingSince.IsZero() {
		*skipped = end
		return page.Next != 0, nil
	}
	if err == nil {
		return page.Next != 0, d.commit(ctx, s, end)
	}
	// Without this, a slow or rate-limited receiver would get the same first events forever.
	if stopped, ok := errors.AsType[*destination.Interrupted](err); ok && stopped.Delivered > 0 {
		if failed := d.commit(ctx, s, events[stopped.Delivered-1].Sequence); failed == nil && limited.Err() != nil {
			return true, nil
		}
	}
	return false, fmt.Errorf("destination %s: %w", s.Destination, err)
}

// commit records that the events up to a sequence number have been delivered.
func (d *Delivery) commit(ctx context.Context, s *gallery.DiagnosticSetting, sequence uint64) error {
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	_, err := d.Reports.Report(ctx, &command.DiagnosticProgress{Scope: s.Scope, Name: s.Name, ETag: s.ETag, Delivered: sequence})
	return err
}

// Destinations are the receivers of events that a node's configuration offers.
type Destinations struct {
	Cluster    gallery.ClusterID
	Configured []config.ActivityDestination
	State      raftclient.State
}

// OfferedTo returns the names of the destinations that a scope's diagnostic settings may use.
func (d Destinations) OfferedTo(scope string) (names []string) {
	grants := func(sub string) bool {
		return sub == "*" || strings.EqualFold(gallery.SubscriptionID(sub).Scope(), scope)
	}
	var defaultSubscription string
	if c := d.State.View().Cluster(); c != nil {
		defaultSubscription = string(c.Subscription)
	}
	for _, to := range d.Configured {
		if scope == gallery.RootScope || slices.ContainsFunc(to.Subscriptions, grants) ||
			len(to.Subscriptions) == 0 && grants(defaultSubscription) {
			names = append(names, to.Name)
		}
	}
	return names
}

// Send implements Sender.
func (d Destinations) Send(ctx context.Context, s *gallery.DiagnosticSetting, events []gallery.Event) error {
	for _, to := range d.Configured {
		if to.Name == s.Destination && slices.Contains(d.OfferedTo(s.Scope), to.Name) {
			return destination.Send(ctx, to, d.Cluster, events)
		}
	}
	return errors.New("this node's activity.destinations does not offer it to the subscription")
}

// backlogChunk keeps each array of a backlog file within the limits of the decoder.
const backlogChunk = 1000

// backlogFile holds what a node has not yet committed, across restarts. Without a path it stores nothing.
type backlogFile struct {
	path    string
	log     *slog.Logger
	exists  bool
	failing bool
}

// loadBacklog returns the saved items. A damaged file is logged, and does not keep the node from starting.
func loadBacklog[T any](f *backlogFile) []T {
	data, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	f.exists = true
	var chunks [][]T
	if err == nil {
		err = command.Unmarshal(data, &chunks)
	}
	if err != nil {
		f.log.Error("cannot read the unreported activity of the previous run; it is lost", "file", f.path, "error", err)
		return nil
	}
	return slices.Concat(chunks...)
}

// saveBacklog replaces the saved items durably, and reports whether that succeeded. An empty backlog has no file.
func saveBacklog[T any](f *backlogFile, items []T) bool {
	if f.path == "" || len(items) == 0 && !f.exists {
		return true
	}
	data, err := command.Marshal(slices.Collect(slices.Chunk(items, backlogChunk)))
	switch {
	case err != nil:
	case len(items) > 0:
		f.exists = true
		err = atomicfile.Write(f.path, data, 0o600)
	default:
		if err = os.Remove(f.path); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		f.exists = err != nil
	}
	if err != nil && !f.failing {
		f.log.Warn("cannot save unreported activity; a restart would lose it", "file", f.path, "error", err)
	}
	f.failing = err != nil
	return err == nil
}
