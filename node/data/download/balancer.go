package download

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"loggia/gallery"
	"loggia/node/data/stores"
)

const (
	// stallTimeout is how long a store may be silent before its reads move to another replica. A read that meets two
	// failed zones in a row loses less than 2 s.
	stallTimeout       = 750 * time.Millisecond
	stallCheckInterval = stallTimeout / 10
	// loadHalfLife is how fast past reads stop counting as load.
	loadHalfLife = 5 * time.Second
)

var errStalled = errors.New("the store stopped responding")

// candidate is a replica that a read may use.
type candidate struct {
	row       *gallery.Replica
	rank      int  // by the cluster state; 0 is healthy
	avoided   bool // the client could not read from its store
	otherZone bool
}

// demand describes a read to the balancer.
type demand struct {
	// chunks is the size of the read. It is 0 for manifests, which stay on one replica because they are cached for each.
	chunks int
	// direct means that the client reads by presigned URL. The node cannot see such reads end, so it evens out their sizes.
	direct bool
	// waitForStore means that the client cannot retry. The read then waits the full timeout for a store that is known
	// to be down, if no other source has the data.
	waitForStore bool
	// mayLeaveRegion means that the caller asks other regions if the read stalls.
	mayLeaveRegion bool
	// mustFail means that the timeout applies only after a request has failed. A store that is merely slow keeps the read.
	mustFail bool
}

// balancer assigns reads to replicas by the load and health of their stores.
type balancer struct {
	repos *stores.RepositoryCache

	mu     sync.Mutex
	stores map[gallery.StoreID]*storeLoad
}

type storeLoad struct {
	attempts map[*attempt]bool
	recent   float64 // chunks assigned, decayed until recentAt
	recentAt time.Time
	lastByte time.Time
}

// abortReads ends the store's reads after one has stalled, so that they do not each wait for their own timeout.
func (s *storeLoad) abortReads() {
	for a := range s.attempts {
		if a.timeout == stallTimeout {
			a.cancel(errStalled)
		}
	}
}

// refresh updates the load of a candidate's store. b.mu is held.
func (b *balancer) refresh(c candidate, now time.Time) {
	s := b.stores[c.row.Store]
	if s == nil {
		s = &storeLoad{attempts: map[*attempt]bool{}}
		b.stores[c.row.Store] = s
	}
	s.recent *= math.Exp2(-float64(now.Sub(s.recentAt)) / float64(loadHalfLife))
	s.recentAt = now
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// begin starts a read from the best candidate. It calls cancel if the read stalls, unless timeout is 0.
func (b *balancer) begin(candidates []candidate, d demand, timeout time.Duration, cancel context.CancelCauseFunc) *attempt {
	b.mu.Lock()
	defer b.mu.Unlock()

	now := time.Now()
	suspect := map[gallery.StoreID]bool{}
	for _, c := range candidates {
		b.refresh(c, now)
		suspect[c.row.Store] = b.repos.Suspect(c.row.Store)
	}

	best := slices.MinFunc(candidates, func(x, y candidate) int {
		sx := b.stores[x.row.Store]
		sy := b.stores[y.row.Store]
		order := cmp.Or(falseFirst(suspect[x.row.Store], suspect[y.row.Store]), falseFirst(x.avoided, y.avoided),
			x.rank-y.rank, falseFirst(x.otherZone, y.otherZone))
		if d.chunks == 0 {
			return order
		}
		if !d.direct {
			order = cmp.Or(order, len(sx.attempts)-len(sy.attempts))
		}
		return cmp.Or(order, cmp.Compare(sx.recent, sy.recent))
	})

	a := &attempt{mu: &b.mu, row: best.row, store: b.stores[best.row.Store], timeout: timeout, mustFail: d.mustFail, cancel: cancel}
	if !d.waitForStore {
		a.repos = b.repos
	}
	a.store.attempts[a] = true
	a.store.recent += float64(d.chunks)
	a.timer = time.AfterFunc(stallCheckInterval, a.checkStall)
	a.checkedAt = now
	return a
}

// attempt is one read from one replica. Only time spent waiting for the store counts as a stall.
type attempt struct {
	row      *gallery.Replica
	timeout  time.Duration
	mustFail bool // see demand
	cancel   context.CancelCauseFunc
	// repos, if set, ends the read early once the cache knows that the replica's store is down.
	repos *stores.RepositoryCache

	mu          *sync.Mutex // the balancer's
	store       *storeLoad
	timer       *time.Timer
	checkedAt   time.Time
	waits       int
	silentSince time.Time
	failed      bool // a request has been retried
	bytes       int64
}

func (a *attempt) noteFailure() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failed = true
}

// BeginWait implements compose.ReadObserver.
func (a *attempt) BeginWait() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waits++
	if a.waits == 1 {
		a.silentSince = time.Now()
	}
}

// EndWait implements compose.ReadObserver.
func (a *attempt) EndWait(bytes int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.waits--
	a.silentSince = time.Now()
	if bytes > 0 {
		a.bytes += int64(bytes)
		a.store.lastByte = a.silentSince
	}
}

// checkStall gives a store that still serves other reads twice the time.
func (a *attempt) checkStall() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.store.attempts[a] {
		return
	}
	a.timer.Reset(stallCheckInterval)
	if late := time.Since(a.checkedAt) - stallCheckInterval; late > stallCheckInterval {
		a.silentSince = a.silentSince.Add(late) // this process was starved of CPU, which is not the store's fault
	}
	a.checkedAt = time.Now()
	silence := time.Since(a.silentSince)
	if a.waits == 0 || silence < stallTimeout {
		return
	}
	limit := 2 * a.timeout
	if time.Since(a.store.lastByte) >= stallTimeout {
		a.store.abortReads()
		limit = a.timeout
	}
	if a.mustFail && !a.failed {
		limit = 0
	}
	if limit > 0 && silence >= limit || silence >= downTimeout && a.repos != nil && a.repos.Down(a.row.Store) != nil {
		a.cancel(errStalled)
	}
}

// end returns the bytes that the attempt read from its store.
func (a *attempt) end() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.timer.Stop()
	delete(a.store.attempts, a)
	return a.bytes
}
