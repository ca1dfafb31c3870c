// Package compose wraps a store in its decorators, in the required order.
package compose

import (
	"context"
	"io"

	"loggia/blobstore"
	"loggia/blobstore/limit"
	"loggia/blobstore/metrics"
	"loggia/blobstore/reserve"
	"loggia/blobstore/retry"
)

// Options configures the decorators.
type Options struct {
	Name    string           // of the store in metrics
	Metrics *metrics.Metrics // nil: not counted
	Limiter *limit.Limiter   // may be shared between stores; nil: not limited
	Reserve reserve.Options
}

// Store is a fully decorated store. It always implements blobstore.Copier, so use blobstore.CanCopy to find out whether
// copying works.
type Store struct {
	*retry.Store

	Space *reserve.Store // free space
}

// Wrap adds these decorators, from the outermost to the innermost:
//
//	retry    holds no limiter slot while it waits between attempts
//	reserve  fails fast if the store is full, and sees each attempt
//	limit    counts each attempt against the limits
//	metrics  measures each attempt, excluding waits
func Wrap(next blobstore.Store, o Options) *Store {
	policies := retry.Default()
	if o.Metrics != nil {
		next = metrics.NewStore(next, o.Metrics, o.Name)
		policies.Observe = o.Metrics.Retries(o.Name)
	}
	if o.Limiter != nil {
		if o.Metrics != nil {
			o.Metrics.Window(o.Name, o.Limiter.Windows)
		}
		next = limit.NewStore(next, o.Limiter)
	}
	space := reserve.New(next, o.Reserve)
	return &Store{Store: retry.New(space, policies), Space: space}
}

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
