// Package admission shares a limited resource, such as request slots or bytes of memory, fairly between tenants.
//
// Free capacity goes to the waiting tenant that holds the least, round-robin among equals. Within a tenant it goes to
// the user that holds the least, and then to the oldest request. A request that does not fit yet is not overtaken by
// those behind it, so large requests do not starve.
package admission

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// The reasons for which a request is refused.
var (
	ErrBusy     = errors.New("no capacity is free")
	ErrTooLarge = errors.New("the request exceeds the total capacity")
	ErrBypassed = errors.New("the request was served without a slot")
)

const (
	// headroomFactor is the most that a tenant may hold, as a multiple of the capacity that is free. A tenant alone
	// gets about 8/9 of the capacity, and tenants that all want more converge on equal shares (A. K. Choudhury and
	// E. L. Hahne, "Dynamic queue length thresholds for shared-memory packet switches", 1998).
	headroomFactor = 8
	// evictInterval is how often a waiting request looks for a stalled holder.
	evictInterval = time.Second
	// blockedTime is how long a client must be idle before its slot is no longer expected to be released soon. A
	// waiting request that has a Bypass function checks for such slots every bypassInterval.
	blockedTime    = time.Second
	bypassInterval = 250 * time.Millisecond
)

// Options configures a Limiter. Only Capacity is required.
type Options struct {
	Capacity int64
	// Headroom keeps part of the capacity free for tenants that hold little. Set it if slots can be held for long.
	Headroom bool
	// MaxWait limits the time in the queue, and MaxQueued the waiting requests of one Owner. 0 means no limit.
	MaxWait   time.Duration
	MaxQueued int
	// StallTimeout is the idle time after which a holder can be evicted for a waiting request. See Client.
	StallTimeout time.Duration
}

// Owner is who is charged for a slot. User may be empty.
type Owner struct{ Tenant, User string }

// Request asks for a slot.
type Request struct {
	Owner  Owner
	Weight int64     // values below 1 mean 1
	Since  time.Time // orders the requests of one Owner; zero means now
	Client *Client   // nil if the holder cannot be evicted
	// Bypass, if set, is called while the request waits and half of the capacity is held for clients that have stopped
	// responding. If it returns true, Acquire ends with ErrBypassed.
	Bypass func() bool
}

// Limiter hands out slots. It is safe for concurrent use.
type Limiter struct {
	o Options

	mu       sync.Mutex
	free     int64
	admitted uint64 // counts admissions
	accounts map[accountKey]*account
	queue    []*Slot
	holders  map[*Slot]struct{}
}

type accountKey struct {
	Owner
	wholeTenant bool
}

// account is the usage of a tenant or a user. It exists while it has slots, held or queued.
type account struct {
	key           accountKey
	held          int64
	slots, queued int
	lastAdmitted  uint64
}

// Slot is a share of the capacity.
type Slot struct {
	l            *Limiter
	request      Request
	tenant, user *account
	admitted     chan struct{}
}

// New returns a Limiter with all capacity free.
func New(o Options) *Limiter {
	return &Limiter{o: o, free: o.Capacity, accounts: map[accountKey]*account{}, holders: map[*Slot]struct{}{}}
}

// Acquire waits for a slot, which the caller releases. It fails with ErrBusy, ErrTooLarge, ErrBypassed or the error of ctx.
func (l *Limiter) Acquire(ctx context.Context, r Request) (*Slot, error) {
	s, err := l.enqueue(r, true)
	if err != nil {
		return nil, err
	}
	if err := l.wait(ctx, s); err != nil {
		s.Release()
		return nil, err
	}
	return s, nil
}

// TryAcquire is Acquire without waiting. It fails while other requests wait.
func (l *Limiter) TryAcquire(r Request) (*Slot, error) {
	s, err := l.enqueue(r, false)
	if err == nil && !s.isAdmitted() {
		s.Release()
		return nil, ErrBusy
	}
	return s, err
}

// Held returns the capacity that is in use.
func (l *Limiter) Held() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.o.Capacity - l.free
}

// Queued returns the number of requests that wait.
func (l *Limiter) Queued() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.queue)
}

func (l *Limiter) enqueue(r Request, mayWait bool) (*Slot, error) {
	r.Weight = max(r.Weight, 1)
	if r.Weight > l.o.Capacity {
		return nil, ErrTooLarge
	}
	if r.Since.IsZero() {
		r.Since = time.Now()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !mayWait && len(l.queue) > 0 {
		return nil, ErrBusy
	}
	userKey := accountKey{Owner: r.Owner}
	if user := l.accounts[userKey]; user != nil && l.o.MaxQueued > 0 && user.queued >= l.o.MaxQueued {
		return nil, ErrBusy
	}
	s := &Slot{
		l:        l,
		request:  r,
		admitted: make(chan struct{}),
		user:     l.openAccount(userKey),
		tenant:   l.openAccount(accountKey{Owner{Tenant: r.Owner.Tenant}, true}),
	}
	s.user.queued++
	l.queue = append(l.queue, s)
	l.dispatch()
	return s, nil
}

func (l *Limiter) openAccount(key accountKey) *account {
	a := l.accounts[key]
	if a == nil {
		a = &account{key: key}
		l.accounts[key] = a
	}
	a.slots++
	return a
}

func (l *Limiter) wait(ctx context.Context, s *Slot) error {
	if s.isAdmitted() {
		return nil
	}
	var timeout, tick <-chan time.Time
	if l.o.MaxWait > 0 {
		timeout = time.After(l.o.MaxWait)
	}
	interval := evictInterval
	if s.request.Bypass != nil {
		interval = bypassInterval
	}

	var victim *Slot
	for {
		if s.request.Bypass != nil && l.blocked() && s.request.Bypass() {
			return ErrBypassed
		}
		if l.o.StallTimeout > 0 {
			victim = l.evictFor(s, victim)
			tick = time.After(interval)
		}
		select {
		case <-s.admitted:
			return nil
		case <-timeout:
			return ErrBusy
		case <-ctx.Done():
			return ctx.Err()
		case <-tick:
		}
	}
}

// blocked reports whether half of the capacity is held for clients that have been idle for blockedTime.
func (l *Limiter) blocked() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	var weight int64
	for s := range l.holders {
		if s.request.Client.idleTime() >= blockedTime {
			weight += s.request.Weight
		}
	}
	return 2*weight >= l.o.Capacity
}

// evictFor makes room for a waiting request by evicting the holder that has been stalled longest, if that holder has
// reached the stall timeout. It evicts nobody while the previous victim still holds its slot. It never evicts a holder
// whose tenant holds less capacity than the waiter's tenant.
func (l *Limiter) evictFor(waiter, previous *Slot) (victim *Slot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, pending := l.holders[previous]; pending || waiter.isAdmitted() {
		return previous
	}
	var longest time.Duration
	for s := range l.holders {
		if idle := s.request.Client.stallTime(); idle > longest && s.tenant.held >= waiter.tenant.held {
			victim = s
			longest = idle
		}
	}
	if longest < l.o.StallTimeout || !victim.request.Client.evictIfIdle() {
		return nil
	}
	return victim
}

// dispatch admits waiting requests in order, while they fit.
func (l *Limiter) dispatch() {
	for len(l.queue) > 0 && l.free > 0 {
		s := slices.MinFunc(l.queue, func(a, b *Slot) int {
			return cmp.Or(cmp.Compare(a.tenant.held, b.tenant.held), cmp.Compare(a.tenant.lastAdmitted, b.tenant.lastAdmitted),
				cmp.Compare(a.user.held, b.user.held), a.request.Since.Compare(b.request.Since))
		})
		if !l.fits(s.tenant.held, s.request.Weight) {
			return
		}
		l.dequeue(s)
		l.charge(s, s.request.Weight)
		l.holders[s] = struct{}{}
		l.admitted++
		s.tenant.lastAdmitted = l.admitted
		close(s.admitted)
	}
}

func (l *Limiter) fits(held, weight int64) bool {
	left := l.free - weight
	factor := min(headroomFactor, l.o.Capacity/2) // a lower factor keeps the last slot of a small limiter free
	return left >= 0 && (!l.o.Headroom || held == 0 || held+weight <= factor*(left+1))
}

func (l *Limiter) dequeue(s *Slot) bool {
	i := slices.Index(l.queue, s)
	if i >= 0 {
		l.queue = slices.Delete(l.queue, i, i+1)
		s.user.queued--
	}
	return i >= 0
}

func (l *Limiter) charge(s *Slot, weight int64) {
	l.free -= weight
	s.tenant.held += weight
	s.user.held += weight
}

func (s *Slot) isAdmitted() bool {
	select {
	case <-s.admitted:
		return true
	default:
		return false
	}
}

// Release returns the slot. Further calls do nothing.
func (s *Slot) Release() {
	l := s.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, held := l.holders[s]; held {
		delete(l.holders, s)
		l.charge(s, -s.request.Weight)
	} else if !l.dequeue(s) {
		return
	}
	for _, a := range []*account{s.tenant, s.user} {
		a.slots--
		if a.slots == 0 {
			delete(l.accounts, a.key)
		}
	}
	l.dispatch()
}

// Resize changes the weight of a held slot and reports whether that was possible. Shrinking always succeeds. Growing
// fails instead of waiting, because holders that wait for each other's capacity would deadlock.
func (s *Slot) Resize(weight int64) bool {
	l := s.l
	l.mu.Lock()
	defer l.mu.Unlock()
	weight = max(weight, 1)
	_, held := l.holders[s]
	if !held || weight > s.request.Weight && !l.fits(s.tenant.held, weight-s.request.Weight) {
		return false
	}
	l.charge(s, weight-s.request.Weight)
	s.request.Weight = weight
	l.dispatch()
	return true
}
