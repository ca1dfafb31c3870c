package fleet

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"loggia/internal/admission"
	"loggia/internal/backoff"
	"loggia/node/raftclient"
)

// A group is woken one request per wakeInterval, or several if that would take longer than maxWakeTime. Each woken agent
// starts a download.
const (
	wakeInterval = 20 * time.Millisecond
	maxWakeTime  = 7 * time.Second
)

// topics groups the waiting requests by what they have observed. One goroutine per group watches the state, so a Raft
// entry costs work per request only if it changes that request's topic.
type topics struct {
	state  raftclient.State
	intake *admission.Intake

	mu     sync.Mutex
	groups map[observation]*group
}

type group struct {
	seen    observation
	waiters map[*func()]struct{}
	cancel  context.CancelFunc
}

// subscribe calls wake when one of the observations is outdated, which it may already be. A call may follow unsubscribe.
func (t *topics) subscribe(seen []observation, wake func()) (unsubscribe func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	joined := make([]*group, len(seen))
	for i, o := range seen {
		if t.groups[o] == nil {
			ctx, cancel := context.WithCancel(context.Background())
			t.groups[o] = &group{seen: o, waiters: map[*func()]struct{}{}, cancel: cancel}
			go t.watch(ctx, t.groups[o])
		}
		joined[i] = t.groups[o]
		joined[i].waiters[&wake] = struct{}{}
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		for _, g := range joined {
			delete(g.waiters, &wake)
			if len(g.waiters) == 0 {
				g.cancel()
				t.remove(g)
			}
		}
	}
}

// watch wakes a group when its topic has another value.
func (t *topics) watch(ctx context.Context, g *group) {
	for {
		view, watch := t.state.Watched()
		if g.seen.topic.value(view) != g.seen.value {
			break
		}
		if watch.Wait(ctx) != nil {
			return
		}
	}

	t.mu.Lock()
	t.remove(g)
	waiters := slices.Collect(maps.Keys(g.waiters))
	t.mu.Unlock()

	batch := 1 + len(waiters)/int(maxWakeTime/wakeInterval)
	if batch > 1 { // the reports of the first hosts would take the CPU time that telling the last ones needs
		defer t.intake.SlowReturns()()
	}
	for due := time.Now(); len(waiters) > 0; {
		due = due.Add(wakeInterval)
		n := min(batch, len(waiters))
		for _, wake := range waiters[:n] {
			(*wake)()
		}
		clear(waiters[:n]) // releases the requests
		waiters = waiters[n:]
		if backoff.Sleep(ctx, time.Until(due)) != nil {
			return // all have left
		}
	}
}

// remove closes a group to new requests. The caller holds t.mu.
func (t *topics) remove(g *group) {
	if t.groups[g.seen] == g {
		delete(t.groups, g.seen)
	}
}
