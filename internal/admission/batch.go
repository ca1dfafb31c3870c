package admission

import (
	"sync"
	"time"
)

// Batcher lets many callers share one call, such as a read barrier. The zero value is ready for use.
type Batcher[T any] struct {
	mu    sync.Mutex
	next  *batch[T]
	began time.Time // the last call
}

type batch[T any] struct {
	done   chan struct{}
	result T
}

// Do returns the result of a call that began after Do did. Calls begin at least pause apart, and may overlap.
func (b *Batcher[T]) Do(pause time.Duration, call func() T) T {
	b.mu.Lock()
	if b.next == nil {
		b.next = &batch[T]{done: make(chan struct{})}
		time.AfterFunc(pause-time.Since(b.began), func() {
			b.mu.Lock()
			current := b.next
			b.next = nil
			b.began = time.Now()
			b.mu.Unlock()
			current.result = call()
			close(current.done)
		})
	}
	joined := b.next
	b.mu.Unlock()
	<-joined.done
	return joined.result
}
