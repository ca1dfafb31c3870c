package fleet

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"loggia/internal/backoff"
	"loggia/node/raftclient"
)

// A group is woken one request per wakeInterval, or faster if that would take longer than maxWakeTime. Each woken agent
// causes a read barrier and TLS handshakes, and hundreds of those at once can delay Raft's heartbeats.
const (
	wakeInterval = 20 * time.Millisecond
	maxWakeTime  = 7 * time.Second
)

// topics groups the waiting requests by what they have observed. One goroutine per group watches the state, so a Raft
// entry costs work per request only if it changes that request's topic.
type topics struct {
	state raftclient.State

	mu     sync.Mutex
	groups map[observation]*group
}

type group struct {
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
			t.groups[o] = &group{waiters: map[*func()]struct{}{}, cancel: cancel}
			go t.watch(ctx, o, t.groups[o])
		}
		joined[i] = t.groups[o]
		joined[i].waiters[&wake] = struct{}{}
	}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		for i, g := range joined {
			if delete(g.waiters, &wake); len(g.waiters) == 0 {
				g.cancel()
				t.remove(seen[i], g)
			}
		}
	}
}

// watch wakes a group when its topic has another value.
func (t *topics) watch(ctx context.Context, o observation, g *group) {
	for {
		view, watch := t.state.Watched()
		if o.topic.value(view) != o.value {
			break
		}
		if watch.Wait(ctx) != nil {
			return
		}
	}
	t.mu.Lock()
	t.remove(o, g)
	waiters := slices.Collect(maps.Keys(g.waiters))
	t.mu.Unlock()
	began := time.Now()
	for i, wake := range waiters {
		due := time.Duration(i) * min(wakeInterval, maxWakeTime/time.Duration(len(waiters)))
		if i > 0 && backoff.Sleep(ctx, due-time.Since(began)) != nil {
			return // all have left
		}
		(*wake)()
	}
}

// remove closes a group to new requests. The caller holds t.mu.
func (t *topics) remove(o observation, g *group) {
	if t.groups[o] == g {
		delete(t.groups, o)
	}
}
