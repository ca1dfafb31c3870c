package compose

import (
	"context"
	"io"
)

// ReadObserver is told when a Get, or a Read of its body, waits for the store. Calls may overlap.
type ReadObserver interface {
	BeginWait()
	EndWait(bytes int)
}

type observerKey struct{}

// WithReadObserver returns a context whose reads are reported to o, or to nobody if o is nil.
func WithReadObserver(ctx context.Context, o ReadObserver) context.Context {
	return context.WithValue(ctx, observerKey{}, o)
}

// Get implements blobstore.Store. To the context's ReadObserver, retries are part of one wait.
func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	o, ok := ctx.Value(observerKey{}).(ReadObserver)
	if !ok {
		return s.Store.Get(ctx, key, off, n)
	}
	o.BeginWait()
	defer o.EndWait(0)
	body, err := s.Store.Get(ctx, key, off, n)
	if err != nil {
		return nil, err
	}
	return observedBody{body, o}, nil
}

type observedBody struct {
	io.ReadCloser
	observer ReadObserver
}

func (b observedBody) Read(p []byte) (int, error) {
	b.observer.BeginWait()
	n, err := b.ReadCloser.Read(p)
	b.observer.EndWait(n)
	return n, err
}
