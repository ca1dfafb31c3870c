package activity

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/raftclient"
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

// Recorder batches and rate-limits the events of requests that propose no command. The first of identical requests is
// queued at once; its repeats within a window become one event with a count. Downloads are never dropped: beyond the
// limits they are merged by caller and resource. An event with a count has the time of its last request.
type Recorder struct {
	reports raftclient.Reporter
	clock   steady.Source
	log     *slog.Logger

	flushing chan struct{} // held during a flush; not a mutex, so that waiting for it can be canceled
	backlog  backlogFile   // guarded by flushing
	saved    uint64        // the value of changes that the file has; guarded by flushing

	mu         sync.Mutex
	queue      []gallery.Event
	repeats    map[gallery.Event]tally
	merged     map[gallery.Event]tally // downloads that wait for room in the queue
	failuresBy map[string]int
	failures   int
	dropped    int // not yet reported in a summary event
	allDropped int
	changes    uint64 // counts the changes of queue and merged
}

// tally sums up identical requests.
type tally struct {
	count int
	last  time.Time
}

func (t tally) plus(other tally) tally {
	t.count += other.count
	if other.last.After(t.last) {
		t.last = other.last
	}
	return t
}

func NewRecorder(reports raftclient.Reporter, clock steady.Source, log *slog.Logger) *Recorder {
	return &Recorder{
		reports:    reports,
		clock:      clock,
		log:        log,
		flushing:   make(chan struct{}, 1),
		repeats:    map[gallery.Event]tally{},
		merged:     map[gallery.Event]tally{},
		failuresBy: map[string]int{},
	}
}

// Open keeps the events that cannot be reported in a data directory, and queues those of the previous run.
// Call it before any other method.
func (r *Recorder) Open(dataDir string) {
	r.backlog = backlogFile{path: filepath.Join(dataDir, "unreported-events"), log: r.log}
	for _, e := range loadBacklog[gallery.Event](&r.backlog) {
		r.enqueue(e, tally{e.Count, e.Time})
	}
}

// Close saves everything that is not reported, including pending repeats. Run must have returned.
func (r *Recorder) Close() {
	r.flushing <- struct{}{}
	defer func() { <-r.flushing }()
	r.endWindow()
	r.save()
}

// save writes the waiting events to the backlog file, if they have changed. The caller holds r.flushing.
func (r *Recorder) save() {
	r.mu.Lock()
	changes := r.changes
	if changes == r.saved {
		r.mu.Unlock()
		return
	}
	events := slices.Clone(r.queue)
	for e, t := range r.merged {
		e.Time = t.last
		e.Count = t.count
		events = append(events, e)
	}
	r.mu.Unlock()
	if saveBacklog(&r.backlog, events) {
		r.saved = changes
	}
}

// Record queues an event. It never waits for I/O.
func (r *Recorder) Record(e gallery.Event) {
	e.Truncate()
	key := e
	key.CorrelationID = ""
	key.Method = ""
	r.mu.Lock()
	defer r.mu.Unlock()
	request := tally{1, r.clock.Now()}
	if repeats, seen := r.repeats[key]; seen {
		r.repeats[key] = repeats.plus(request)
	} else if r.admit(&e) {
		r.repeats[key] = tally{}
		r.enqueue(e, request)
	} else {
		r.overflow(e, request)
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
func (r *Recorder) overflow(e gallery.Event, t tally) {
	if e.Category == gallery.CategoryDataAccess && e.Status == gallery.EventSucceeded {
		e.Time = time.Time{}
		e.Count = 0
		e.Address = ""
		e.Method = ""
		e.CorrelationID = ""
		if r.merged[e].count == 0 && len(r.merged) >= maxMerged {
			e.Caller, e.CallerName = "", "" // leaves one event per resource, which bounds the memory
		}
		r.merged[e] = r.merged[e].plus(t)
		r.changes++
		return
	}
	r.dropped += t.count
	r.allDropped += t.count
}

func (r *Recorder) enqueue(e gallery.Event, t tally) {
	if len(r.queue) >= maxQueued {
		r.overflow(e, t)
		return
	}
	e.Time = t.last
	e.Count = t.count
	r.changes++
	r.queue = append(r.queue, e)
}

// queueMerged moves merged downloads to the queue while it has room.
func (r *Recorder) queueMerged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for e, t := range r.merged {
		if len(r.queue) >= maxQueued {
			return
		}
		delete(r.merged, e)
		r.enqueue(e, t)
	}
}

// endWindow queues the repeats and the number of dropped events, and resets the limits.
func (r *Recorder) endWindow() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for e, t := range r.repeats {
		if t.count > 0 {
			r.enqueue(e, t)
		}
	}
	if r.dropped > 0 && len(r.queue) < maxQueued {
		r.enqueue(gallery.Event{
			Category:  gallery.CategorySecurity,
			Operation: "Loggia.Cluster/activity/drop/action",
			Resource:  "/providers/Loggia.Cluster/activity",
			Status:    gallery.EventFailed,
			Code:      "TooManyRequests",
		},
			tally{r.dropped, r.clock.Now()})
		r.dropped = 0
	}
	r.repeats = map[gallery.Event]tally{}
	r.failuresBy = map[string]int{}
	r.failures = 0
}

// Stats returns how many events are queued, and how many requests were dropped since the start.
func (r *Recorder) Stats() (queued, dropped int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.queue) + len(r.merged), r.allDropped
}

// Run reports queued events until ctx ends.
func (r *Recorder) Run(ctx context.Context) error {
	flushes := time.Tick(flushInterval)
	windows := time.Tick(window)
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
		if _, err := r.reports.Report(ctx, &command.ActivityReport{Events: batch}); err != nil {
			r.log.Debug("cannot report activity events; will retry", "error", err)
			r.save()
			return
		}
		left -= len(batch)
		r.mu.Lock()
		r.queue = r.queue[len(batch):]
		r.changes++
		r.mu.Unlock()
	}
	if r.backlog.exists {
		r.save()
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
		size += len(encoded)
		if size > maxBatchBytes {
			return slices.Clone(queue[:i])
		}
	}
	return slices.Clone(queue)
}
