package client

import (
	"context"
	"sync"
	"time"

	"loggia/transfer/pull"
)

// trialWait is how long a pull waits to learn whether the store is reachable. Until then, the node sends everything.
const trialWait = 100 * time.Millisecond

// trial tests in the background whether the region's store is reachable.
type trial struct {
	trialWait time.Duration
	ctx       context.Context // canceled by close
	end       context.CancelFunc
	work      sync.WaitGroup

	mu     sync.Mutex
	asking chan struct{} // guarded by mu; closed when the running request ends; nil if there is none
	until  time.Time     // guarded by mu; callers wait for the request until then
	over   bool          // guarded by mu; the result is known
	good   bool          // guarded by mu; the store is reachable
}

func newTrial() *trial {
	ctx, end := context.WithCancel(context.Background())
	return &trial{trialWait: trialWait, ctx: ctx, end: end}
}

// close cancels a running request and waits for it.
func (t *trial) close() {
	t.end()
	t.work.Wait()
}

// passed reports whether the store is known to be reachable, after waiting up to trialWait. The first call starts a
// test request for some of the wanted chunks.
func (t *trial) passed(ctx context.Context, d *Direct, want []pull.Want) bool {
	t.mu.Lock()
	if t.over {
		defer t.mu.Unlock()
		return t.good
	}
	if t.asking == nil {
		asking := make(chan struct{})
		t.asking, t.until = asking, time.Now().Add(t.trialWait)
		t.work.Go(func() {
			defer close(asking)
			t.run(d, want[:1])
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

// run tries to open a range. If the node offers none for these chunks, the result stays unknown.
func (t *trial) run(d *Direct, want []pull.Want) {
	found, err := d.open(t.ctx, want)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.asking = nil
	t.over = found || err != nil
	t.good = found
}

// open tests the store by opening the shortest range of the wanted chunks. found is false if there is none.
func (d *Direct) open(ctx context.Context, want []pull.Want) (found bool, err error) {
	links, err := d.presign(ctx, want, true)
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
