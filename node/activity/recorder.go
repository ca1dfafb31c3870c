package activity

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

// Limits of one node's Recorder.
const (
	flushInterval = time.Second
	reportTimeout = 10 * time.Second
	window        = time.Minute
	maxQueued     = 10000 // events that wait for a leader
	maxBatchBytes = command.MaxSize - 1024

	// Distinct events in one window. Failures have their own limits.
	maxSuccesses         = 5000
	maxFailures          = 1000
	maxFailuresPerCaller = 100 // all anonymous requests count as one caller

	// maxMerged is the number of waiting merged downloads above which further ones lose their caller.
	maxMerged = 100000
)

// Report commits a node's command through the leader.
type Report func(context.Context, command.Command) (command.Result, error)

// Recorder batches and rate-limits the events of requests that propose no command. The first of identical requests is
// queued at once; its repeats within a window become one event with a count. Downloads are never dropped: beyond the
// limits they are merged by caller and resource.
type Recorder struct {
	report Report
	now    func() time.Time
	log    *slog.Logger

	flushing chan struct{} // held during a flush; not a mutex, so that waiting for it can be canceled

	mu         sync.Mutex
	queue      []gallery.Event
	repeats    map[gallery.Event]int
	merged     map[gallery.Event]int // downloads that wait for room in the queue
	failuresBy map[string]int
	failures   int
	dropped    int // not yet reported in a summary event
	allDropped int
}

// NewRecorder returns an empty recorder.
func NewRecorder(report Report, now func() time.Time, log *slog.Logger) *Recorder {
	return &Recorder{report: report, now: now, log: log, flushing: make(chan struct{}, 1),
		repeats: map[gallery.Event]int{}, merged: map[gallery.Event]int{}, failuresBy: map[string]int{}}
}

// Record queues an event. It never waits for I/O.
func (r *Recorder) Record(e gallery.Event) {
	e.Truncate()
	key := e
	key.CorrelationID, key.Method = "", ""
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, seen := r.repeats[key]; seen {
		r.repeats[key]++
	} else if r.admit(&e) {
		r.repeats[key] = 0
		r.enqueue(e, 1)
	} else {
		r.overflow(e, 1)
	}
}

func (r *Recorder) admit(e *gallery.Event) bool {
	if e.Status != gallery.EventFailed {
		return len(r.repeats)-r.failures < maxSuccesses
	}
	if r.failures >= maxFailures || r.failuresBy[e.Caller] >= maxFailuresPerCaller {
		return false
	}
	r.failures++
	r.failuresBy[e.Caller]++
	return true
}

// overflow takes an event that exceeds a limit.
func (r *Recorder) overflow(e gallery.Event, count int) {
	if e.Category == gallery.CategoryDataAccess && e.Status == gallery.EventSucceeded {
		e.Time, e.Count, e.Address, e.Method, e.CorrelationID = time.Time{}, 0, "", "", ""
		if r.merged[e] == 0 && len(r.merged) >= maxMerged {
			e.Caller, e.CallerName = "", "" // leaves one event per resource, which bounds the memory
		}
		r.merged[e] += count
		return
	}
	r.dropped += count
	r.allDropped += count
}

func (r *Recorder) enqueue(e gallery.Event, count int) {
	if len(r.queue) >= maxQueued {
		r.overflow(e, count)
		return
	}
	e.Time, e.Count = r.now(), count
	r.queue = append(r.queue, e)
}

// queueMerged moves merged downloads to the queue while it has room.
func (r *Recorder) queueMerged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for e, count := range r.merged {
		if len(r.queue) >= maxQueued {
			return
		}
		delete(r.merged, e)
		r.enqueue(e, count)
	}
}

// endWindow queues the repeats and the number of dropped events, and resets the limits.
func (r *Recorder) endWindow() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for e, count := range r.repeats {
		if count > 0 {
			r.enqueue(e, count)
		}
	}
	if r.dropped > 0 && len(r.queue) < maxQueued {
		r.enqueue(gallery.Event{Category: gallery.CategorySecurity, Operation: "Loggia.Cluster/activity/drop/action",
			Resource: "/providers/Loggia.Cluster/activity", Status: gallery.EventFailed, Code: "TooManyRequests"}, r.dropped)
		r.dropped = 0
	}
	r.repeats, r.failuresBy, r.failures = map[gallery.Event]int{}, map[string]int{}, 0
}

// Stats returns how many events are queued, and how many requests were dropped since the start.
func (r *Recorder) Stats() (queued, dropped int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.queue) + len(r.merged), r.allDropped
}

// Run reports queued events until ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	flushes, windows := time.Tick(flushInterval), time.Tick(window)
	for {
		select {
		case <-flushes:
			r.flush(ctx)
		case <-windows:
			r.endWindow()
		case <-ctx.Done():
			return nil
		}
	}
}

// Drain reports everything, including pending repeats, before the node stops.
func (r *Recorder) Drain(ctx context.Context) {
	r.endWindow()
	r.flush(ctx)
}

func (r *Recorder) flush(ctx context.Context) {
	select {
	case r.flushing <- struct{}{}:
		defer func() { <-r.flushing }()
	case <-ctx.Done():
		return
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for left, _ := r.Stats(); left > 0 && ctx.Err() == nil; {
		r.queueMerged()
		batch := r.nextBatch()
		if _, err := r.report(ctx, &command.ActivityReport{Events: batch}); err != nil {
			r.log.Debug("cannot report activity events; will retry", "error", err)
			return
		}
		left -= len(batch)
		r.mu.Lock()
		r.queue = r.queue[len(batch):]
		r.mu.Unlock()
	}
}

// nextBatch returns as much of the start of the queue as fits in one command.
func (r *Recorder) nextBatch() []gallery.Event {
	r.mu.Lock()
	queue := r.queue // only appended to, so it can be read without the lock
	r.mu.Unlock()
	size := 0
	for i := range queue {
		encoded, _ := command.Marshal(&queue[i]) // an error shows up again when the command is encoded
		if size += len(encoded); size > maxBatchBytes {
			return slices.Clone(queue[:i])
		}
	}
	return slices.Clone(queue)
}
