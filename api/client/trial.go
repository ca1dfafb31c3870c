package client

import (
	"context"
	"sync"
	"time"

	"loggia/transfer/pull"
)

// moment is how long a pull waits to hear whether the store can be reached. Until that is known the node gives everything.
const moment = 100 * time.Millisecond

// trial finds out, beside a pull, whether the region's store can be reached from here.
type trial struct {
	moment time.Duration
	ctx    context.Context // until Close
	end    context.CancelFunc
	work   sync.WaitGroup

	mu     sync.Mutex
	asking chan struct{} // guarded by mu; closed when the request under way has ended; nil: none is
	until  time.Time     // guarded by mu; to which it is waited for
	over   bool          // guarded by mu; it is known:
	good   bool          // guarded by mu
}

func newTrial() *trial {
	ctx, end := context.WithCancel(context.Background())
	return &trial{moment: moment, ctx: ctx, end: end}
}

// close ends a request that is under way.
func (t *trial) close() {
	t.end()
	t.work.Wait()
}

// passed says whether the store can be reached, as far as is known after a moment. The first who asks sets off a request for a part of what is wanted.
func (t *trial) passed(ctx context.Context, d *Direct, want []pull.Want) bool {
	t.mu.Lock()
	if t.over {
		defer t.mu.Unlock()
		return t.good
	}
	if t.asking == nil {
		asking := make(chan struct{})
		t.asking, t.until = asking, time.Now().Add(t.moment)
		t.work.Go(func() {
			defer close(asking)
			t.ask(d, want[:1])
		})
	}
	asking, wait := t.asking, time.NewTimer(time.Until(t.until))
	t.mu.Unlock()
	defer wait.Stop()
	select {
	case <-asking:
	case <-wait.C:
	case <-ctx.Done():
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.good
}

// ask opens a range. Where there is none for these chunks nothing is known yet.
func (t *trial) ask(d *Direct, want []pull.Want) {
	found, err := d.open(t.ctx, want)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.asking = nil
	t.over, t.good = found || err != nil, found
}

// open opens the shortest range of what is wanted, to see whether it can be read, and says whether there is one.
func (d *Direct) open(ctx context.Context, want []pull.Want) (found bool, err error) {
	links, err := d.links(ctx, want, true)
	if err != nil || len(links.Ranges) == 0 {
		return false, err
	}
	store, err := d.stores.Of(links.Origin, links.CA, false)
	if err != nil {
		return false, err
	}
	least := links.Ranges[0]
	for _, r := range links.Ranges {
		if r.Length < least.Length {
			least = r
		}
	}
	body, err := store.Get(ctx, least.Path, least.Offset, least.Length)
	if err != nil {
		return false, err
	}
	return true, body.Close()
}
