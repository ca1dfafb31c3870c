package fleet

import (
	"context"
	"sync"

	"loggia/fsm/state"
)

// topics groups the waiting requests by what they have observed. One goroutine per group watches the state, so a Raft
// entry costs work per request only if it changes that request's topic.
type topics struct {
	state func() *state.View

	mu     sync.Mutex
	groups map[observation]*group
}

type group struct {
	waiters map[*func()]struct{}
	cancel  context.CancelFunc
}

// subscribe calls wake when one of the observations is outdated, which it may already be.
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
				t.remove(seen[i], g)
			}
		}
	}
}

// watch wakes a group when its topic has another value.
func (t *topics) watch(ctx context.Context, o observation, g *group) {
	for {
		view, watch := t.state().Watched()
		if o.topic.value(view) != o.value {
			break
		}
		if watch.Wait(ctx) != nil {
			return
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(o, g)
	for wake := range g.waiters {
		(*wake)()
	}
}

// remove ends a group. The caller holds t.mu.
func (t *topics) remove(o observation, g *group) {
	g.cancel()
	if t.groups[o] == g {
		delete(t.groups, o)
	}
}
