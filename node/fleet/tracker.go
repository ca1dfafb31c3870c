package fleet

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	// proposalPause is the least time between two batches of changes.
	proposalPause = 500 * time.Millisecond
	// scanInterval is the time between two checks of all hosts, which find timeouts and deferred changes.
	scanInterval = 15 * time.Second
	// stallLimit is the gap between two scans after which the leader, and not the hosts, is taken to have been away.
	stallLimit = time.Minute
	// For overloadGrace after a node's overload, hosts may be silent for maxExcused longer. That has a limit because
	// anybody who reaches the port can cause an overload.
	overloadGrace = 90 * time.Second
	maxExcused    = 12 * time.Minute
)

// tracker is what the leader knows about the hosts in addition to the state. It lasts for one term.
type tracker struct {
	fleet *Fleet
	id    uint64
	start time.Time
	wake  chan struct{}

	mu      sync.Mutex
	records map[gallery.HostID]*record
	touched map[gallery.HostID]bool // since the last batch
	// listening is the time since which the tracker has received contacts. Silence before it says nothing about a host.
	listening    time.Duration
	scanned      time.Duration
	excusedUntil time.Duration // a silent host may have been turned away
}

func (t *tracker) now() time.Duration { return time.Since(t.start) }

// Receive serves another node's Request. It fails with gallery.ErrNoLeader unless Lead is running.
func (f *Fleet) Receive(request Request) (Response, error) {
	t := f.tracker.Load()
	if t == nil {
		return Response{}, &gallery.Error{Kind: gallery.ErrNoLeader, Message: "this node is not the leader"}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if request.Overloaded {
		t.excusedUntil = t.now() + overloadGrace
	}
	at := t.moment()
	if request.Tracker == t.id {
		for _, c := range request.Contacts {
			// A partitioned node accepts a credential that has been replaced.
			if host := at.view.HostByID(c.Host); host != nil && host.Credential.ID == c.Credential && c.Report != nil {
				t.recordOf(host, at).add(c, at.now)
				t.touched[c.Host] = true
				notify(t.wake)
			}
		}
	}
	response := Response{Tracker: t.id, Now: at.now, LastContacts: make([]time.Time, len(request.Query))}
	for i, ref := range request.Query {
		if host := at.view.Host(ref); host != nil && t.records[host.ID] != nil && t.records[host.ID].contacted {
			response.LastContacts[i] = at.clusterTimeOf(t.records[host.ID].last)
		}
	}
	return response, nil
}

// moment is the state and the clocks at one time.
type moment struct {
	view           *state.View
	now, listening time.Duration
	clusterTime    time.Time
	overloaded     bool
}

func (t *tracker) moment() moment {
	return moment{
		view:        t.fleet.o.State.View(),
		now:         t.now(),
		listening:   t.listening,
		clusterTime: t.fleet.o.Clock.Now(),
		overloaded:  t.now() < t.excusedUntil,
	}
}

func (m moment) clusterTimeOf(t time.Duration) time.Time { return m.clusterTime.Add(t - m.now).UTC() }

func (t *tracker) recordOf(host *gallery.Host, at moment) *record {
	if t.records[host.ID] == nil {
		t.records[host.ID] = newRecord(at.view.HostStatus(host.Ref), at)
	}
	r := t.records[host.ID]
	r.setCredential(host.Credential.ID)
	return r
}

// Lead tracks the hosts and proposes their changes until ctx ends. This node must be the leader.
func (f *Fleet) Lead(ctx context.Context) error {
	t := &tracker{
		fleet:   f,
		id:      rand.Uint64() | 1,
		start:   time.Now(),
		wake:    make(chan struct{}, 1),
		records: map[gallery.HostID]*record{},
		touched: map[gallery.HostID]bool{},
		scanned: -scanInterval,
	}
	f.tracker.Store(t)
	defer f.tracker.CompareAndSwap(t, nil)
	notify(f.contacts.wake)

	for {
		changes, nextScan := t.collect()
		for _, batch := range command.PackHostChanges(changes) {
			if _, err := f.o.Reporter.Report(ctx, batch); err != nil {
				f.o.Log.Debug("cannot commit the reports of hosts; will retry", "error", err)
				break // the next scan finds the same changes
			}
			f.changes.Add(int64(len(batch.Changes)))
		}

		if backoff.Sleep(ctx, proposalPause) != nil {
			return nil
		}
		select {
		case <-t.wake:
		case <-nextScan:
		case <-ctx.Done():
			return nil
		}
	}
}

// collect returns the changes of the hosts that made contact, or of all if a scan is due. nextScan is nil while no host
// has ever made contact.
func (t *tracker) collect() (changes []command.HostChange, nextScan <-chan time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if now := t.now(); now-t.scanned >= scanInterval {
		if now-t.scanned > stallLimit {
			t.listening = now
		}
		t.scanned = now
		view := t.fleet.o.State.View()
		for id := range t.records {
			t.touched[id] = true
		}
		for host := range view.Hosts("") {
			if t.records[host.ID] == nil && view.HostStatus(host.Ref) != nil {
				t.touched[host.ID] = true
			}
		}
	}

	at := t.moment()
	for id := range t.touched {
		host := at.view.HostByID(id)
		if host == nil {
			delete(t.records, id)
			continue
		}
		r := t.recordOf(host, at)
		switch change := r.change(host, at); {
		case change == nil:
		case r.budget.Allow():
			changes = append(changes, *change)
		default:
			t.fleet.deferred.Add(1)
		}
	}
	t.touched = map[gallery.HostID]bool{} // clear would keep the size of a scan

	if len(t.records) > 0 {
		nextScan = time.After(t.scanned + scanInterval - at.now)
	}
	return changes, nextScan
}
