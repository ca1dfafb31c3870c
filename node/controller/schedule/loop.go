package schedule

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// ErrLater means that a turn is not possible yet, and nothing is wrong.
var ErrLater = errors.New("not yet")

// Options is what a Loop needs.
type Options struct {
	Region  gallery.RegionName
	Watched func() (*state.View, *state.Watch)
	Has     func(gallery.StoreID) bool // whether this node can reach a store
	Since   uint32                     // cluster version from which there are turns
	// Due says when a repository's next turn is, if there is one for this node. It goes by the state, not by how long the node has run: a node
	// may begin anew more often than a turn is due.
	Due func(r *gallery.Repository, b Beginning, c *gallery.Cluster) (time.Time, bool)
	// Turn sees to one repository. It is called again when it is due again; after ErrLater not before Pause is over, after other errors
	// with a pause that grows.
	Turn  func(ctx context.Context, k gallery.RepositoryKey, log *slog.Logger) error
	Pause time.Duration
	Now   func() time.Time
	Log   *slog.Logger
}

// minRetryDelay and lastRetry bound the pause after a failure that a later attempt may cure.
const (
	minRetryDelay = time.Second
	maxRetryDelay = 10 * time.Minute
)

// Loop gives the repositories of this node's stores their turns, one after the other.
type Loop struct {
	o    Options
	wake Trigger
	wait map[gallery.RepositoryKey]retryState // of the goroutine of Run
}

// retryState is when a repository is tried again, and after how many failures.
type retryState struct {
	until    time.Time
	failures int
}

// New returns a loop; Run makes it go.
func New(o Options) *Loop {
	return &Loop{o: o, wake: NewTrigger(), wait: map[gallery.RepositoryKey]retryState{}}
}

// Run works until ctx ends.
func (l *Loop) Run(ctx context.Context) error {
	return Reconciler{Watched: l.o.Watched, Step: l.step, Trigger: l.wake, Throttle: true}.Run(ctx)
}

// Poke makes the loop check for due work, for example after a store has opened.
func (l *Loop) Poke() { l.wake.Poke() }

func (l *Loop) step(ctx context.Context, v *state.View) time.Duration {
	k, at := l.next(v)
	left := at.Sub(l.o.Now())
	if left <= 0 {
		l.turn(ctx, k)
	}
	return left
}

func (l *Loop) turn(ctx context.Context, k gallery.RepositoryKey) {
	log := l.o.Log.With("store", k.Store, "slot", k.Slot, "domain", k.Domain)
	err := l.o.Turn(ctx, k, log)
	p := l.wait[k]
	switch {
	case err == nil:
		delete(l.wait, k)
		return
	case ctx.Err() != nil:
		return
	case errors.Is(err, ErrLater):
		p = retryState{until: l.o.Now().Add(l.o.Pause)}
	default:
		log.Warn("scheduled run failed; retrying", "error", err)
		p.failures++
		p.until = l.o.Now().Add(min(maxRetryDelay, minRetryDelay<<min(p.failures, 20)))
	}
	l.wait[k] = p
}

// idle is how long the loop sleeps where nothing is due and nothing changes.
const idle = time.Minute

// next chooses the repository that is due first, and when.
func (l *Loop) next(v *state.View) (gallery.RepositoryKey, time.Time) {
	var best gallery.RepositoryKey
	at := l.o.Now().Add(idle)
	cluster := v.Cluster()
	if cluster == nil || cluster.Version < l.o.Since {
		return best, at
	}
	for _, s := range v.Stores(l.o.Region) {
		if !l.o.Has(s.ID) {
			continue
		}
		begun := Beginnings(v, s.ID)
		for _, k := range v.RepositoryKeys(s.ID) {
			due, ok := l.o.Due(v.Repository(k), begun[k], cluster)
			if p := l.wait[k]; p.until.After(due) {
				due = p.until
			}
			if ok && due.Before(at) {
				best, at = k, due
			}
		}
	}
	return best, at
}
