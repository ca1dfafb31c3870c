// Package uplink is the agent's side of the agent protocol: it sends reports and waits for changes, on one connection.
package uplink

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/httpclient"
)

const (
	// IdleTimeout is the client.Options.IdleTimeout of an agent. It closes the further connections of a download.
	IdleTimeout = 15 * time.Second
	// ReturnInterval is how often an agent that has failed over tries the addresses that it prefers.
	ReturnInterval = time.Minute

	pollWait       = 36 * time.Second // jitter extends it to 45 s
	minPollWait    = 15 * time.Second
	requestTimeout = 20 * time.Second       // added to the wait
	reportDelay    = 100 * time.Millisecond // lets a report include the changes that follow at once
	storeTimeout   = 10 * time.Second
	minPollPeriod  = time.Second
	refusedDelay   = time.Minute // between attempts that only an operator can make succeed

	// Canceling a long poll for a new report closes its connection. So after a change, a busy host first sends busyRequests
	// that do not wait. They are busyInterval apart, and up to twice maxSlowdown more if responses are slow.
	busyRequests = 3
	maxSlowdown  = 4 * time.Second
	busyInterval = 1500 * time.Millisecond
)

var retryPolicy = backoff.Policy{Base: time.Second, Max: 30 * time.Second}

// errReportChanged ends a long poll whose report is outdated.
var errReportChanged = errors.New("the report has changed")

// Host is what an Uplink reports for. Only Report is called concurrently.
type Host interface {
	// Report returns the host's part of a request, and a channel that is closed when that changes.
	Report() (v1.AgentSync, <-chan struct{})
	// Apply acts on a response. changed tells whether the host must look up its names again, and first whether the
	// response came from the client's first address.
	Apply(result v1.AgentSyncResult, changed, first bool)
	// Failed receives each error after which Run tries again.
	Failed(error)
}

// Uplink connects a host to the cluster. Run and Send must not overlap.
type Uplink struct {
	client *client.Client
	host   Host
	once   bool
	short  chan struct{} // held during a request that does not wait, so that the next one finds the connection free
	idle   chan struct{} // signals that busy has become empty
	cutOff chan struct{} // signals a response with CutOff
	moved  chan struct{} // signals that the client has left such a node

	cursor   string
	busyLeft int // of busyRequests

	mu   sync.Mutex
	busy map[string]bool
	last response
}

// New returns an Uplink. once is set for an agent that exits after one run.
func New(cl *client.Client, host Host, once bool) *Uplink {
	return &Uplink{
		client: cl,
		host:   host,
		once:   once,
		short:  make(chan struct{}, 1),
		idle:   make(chan struct{}, 1),
		cutOff: make(chan struct{}, 1),
		moved:  make(chan struct{}, 1),
		busy:   map[string]bool{},
	}
}

// Deferrable marks requests that the agent repeats by itself, so that a busy node may refuse their connections.
func (u *Uplink) Deferrable(ctx context.Context) context.Context {
	if u.once {
		return ctx
	}
	return httpclient.Deferrable(ctx)
}

// SetBusy tells whether a worker is about to change the report.
func (u *Uplink) SetBusy(worker string, busy bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if busy {
		u.busy[worker] = true
		return
	}
	delete(u.busy, worker)
	if len(u.busy) == 0 && len(u.idle) == 0 {
		u.idle <- struct{}{}
	}
}

func (u *Uplink) isBusy() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.busy) > 0
}

// Send reports without waiting for a change. An agent that runs once cannot leave addresses that time out to a later
// attempt.
func (u *Uplink) Send(ctx context.Context) error {
	err := u.exchange(ctx, 0)
	for n := 1; u.once && n < u.client.Nodes() && errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil; n++ {
		err = u.exchange(ctx, 0)
	}
	return err
}

// AwaitStored repeats the last Send until the cluster state shows the report, and returns whether it does.
func (u *Uplink) AwaitStored(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for n := 1; u.lastResponse().Pending; n++ {
		if u.lastResponse().NoLeader && n > u.client.Nodes() || backoff.Sleep(ctx, time.Duration(n)*reportDelay) != nil {
			return false
		}
		_ = u.exchange(ctx, 0) // the last response stays pending
	}
	return true
}

// Run holds long polls until ctx ends. err is the result of the previous Send.
func (u *Uplink) Run(ctx context.Context, err error) {
	var returning sync.WaitGroup
	defer returning.Wait()
	returning.Go(func() { u.returnToPreferred(ctx) })
	returning.Go(func() { u.leaveCutOffNodes(ctx) })

	retry := backoff.New(retryPolicy, nil)
	longWait := pollWait
	for pause, due := time.Duration(0), time.Now().Add(busyInterval); ctx.Err() == nil; {
		wait := Jitter(longWait)
		switch {
		case errors.Is(err, errReportChanged):
			pause = reportDelay
		case err != nil:
			u.host.Failed(err)
			wait, pause = 0, client.RetryAfter(err)+retry.Next()
			if needsOperator(err) {
				pause = Jitter(refusedDelay)
			}
		}

		if backoff.Sleep(ctx, pause) != nil {
			return
		}
		if wait > 0 && u.awaitWorkers(ctx, due) {
			wait = 0
		}

		began := time.Now()
		err = u.exchange(ctx, wait)
		took := time.Since(began)

		pause, due = min(wait, minPollPeriod-took), time.Now().Add(busyInterval)
		if wait == 0 && u.busyLeft == busyRequests { // the change was noticed late, so its result is reported early
			due = time.Now().Add(busyInterval / 4)
		}
		if wait == 0 {
			due = due.Add(2 * min(took, maxSlowdown))
		}

		switch {
		case err == nil && wait > 0:
			retry.Reset()
		case err != nil && !errors.Is(err, errReportChanged) && took > minPollWait && took < wait:
			longWait = max(minPollWait, longWait*3/4) // a proxy may limit the duration of requests
		}
	}
}

func needsOperator(err error) bool {
	return errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrForbidden) ||
		errors.Is(err, gallery.ErrInvalid) || errors.Is(err, gallery.ErrUnauthenticated)
}

// awaitWorkers delays a long poll that would soon be canceled. It returns true if a request is due meanwhile.
func (u *Uplink) awaitWorkers(ctx context.Context, due time.Time) bool {
	for ctx.Err() == nil && u.busyLeft > 0 && u.isBusy() {
		select {
		case <-time.After(time.Until(due)):
			u.busyLeft--
			return true
		case <-u.idle:
		case <-ctx.Done():
		}
	}
	return false
}

// exchange sends the report, waits at most that long for a change, and passes the response to the host.
func (u *Uplink) exchange(ctx context.Context, wait time.Duration) error {
	if u.lastResponse().Cursor != u.cursor { // a worker has seen another state, which may have been reverted since
		u.cursor = ""
	}
	request, outdated := u.host.Report()
	request.Cursor = u.cursor
	request.WaitSeconds = int(wait / time.Second)

	poll, cancel := context.WithCancel(ctx)
	defer cancel()
	if wait > 0 {
		go func() {
			select {
			case <-outdated:
				cancel()
			case <-u.moved:
				cancel()
			case <-poll.Done():
			}
		}()
	}

	address := u.client.Address()
	got, err := u.roundTrip(poll, request)
	switch {
	case err == nil:
		if got.CutOff && address == u.client.Address() {
			signal(u.cutOff)
		}
		changed := got.Cursor != u.cursor
		if changed {
			u.cursor = got.Cursor
			u.busyLeft = busyRequests
		}
		u.host.Apply(got.AgentSyncResult, changed, address == u.client.Address() && address == u.client.Addresses()[0])
	case ctx.Err() != nil:
		return ctx.Err()
	case poll.Err() != nil:
		return errReportChanged
	case errors.Is(err, gallery.ErrUnauthenticated):
		return fmt.Errorf("the cluster refuses the token; get a new one with loggia host add or loggia host rotate: %w", err)
	}
	return err
}

// roundTrip sends one request. If that takes too long, it moves the client to its next address.
func (u *Uplink) roundTrip(ctx context.Context, request v1.AgentSync) (response, error) {
	if request.WaitSeconds == 0 {
		select {
		case u.short <- struct{}{}:
			defer func() { <-u.short }()
		case <-time.After(requestTimeout): // a silent node must not hold up the workers one after another
		case <-ctx.Done():
		}
	}
	bounded, cancel := context.WithTimeout(u.Deferrable(ctx), time.Duration(request.WaitSeconds)*time.Second+requestTimeout)
	defer cancel()
	next := u.client.Failover()
	request.WantOffers = true
	result, err := u.client.SyncAgent(bounded, request)
	if err == nil {
		return u.remember(request, result), nil
	}
	if bounded.Err() != nil && ctx.Err() == nil {
		next()
	}
	return response{}, err
}

// returnToPreferred keeps a failover from lasting longer than the outage, until ctx ends.
func (u *Uplink) returnToPreferred(ctx context.Context) {
	for pause := rand.N(ReturnInterval); backoff.Sleep(ctx, pause) == nil; pause = Jitter(ReturnInterval) {
		attempt, cancel := context.WithTimeout(u.Deferrable(ctx), ReturnInterval)
		u.client.ReturnToPreferred(attempt)
		cancel()
	}
}

// leaveCutOffNodes looks for a better node while the polls go on, since the host may be unable to reach any other.
func (u *Uplink) leaveCutOffNodes(ctx context.Context) {
	for {
		select {
		case <-u.cutOff:
		case <-ctx.Done():
			return
		}
		if !u.lastResponse().CutOff {
			continue
		}
		attempt, cancel := context.WithTimeout(u.Deferrable(ctx), ReturnInterval)
		if u.client.LeaveNode(attempt) {
			signal(u.moved)
			select {
			case <-u.cutOff: // from the node that the client has left
			default:
			}
		}
		cancel()
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Jitter returns a duration between d and 1.25 d.
func Jitter(d time.Duration) time.Duration { return d + rand.N(d/4+1) }
