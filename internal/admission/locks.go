package admission

import (
	"context"
	"sync"
)

// Locks are mutexes, one for each key, whose waits can be canceled.
type Locks struct{ held sync.Map } // string -> chan struct{}, closed on release

// With runs fn while it holds the lock of a key.
func (l *Locks) With(ctx context.Context, key string, fn func() error) error {
	mine := make(chan struct{})
	for {
		other, busy := l.held.LoadOrStore(key, mine)
		if !busy {
			defer close(mine)
			defer l.held.Delete(key)
			return fn()
		}
		select {
		case <-other.(chan struct{}):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
