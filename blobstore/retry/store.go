package retry

import (
	"context"
	"fmt"
	"io"

	"loggia/blobstore"
)

// Store retries failed calls to the store that it decorates.
type Store struct {
	next blobstore.Store
	o    Options
}

// New decorates next.
func New(next blobstore.Store, o Options) *Store { return &Store{next: next, o: o} }

// Unwrap returns the store below.
func (s *Store) Unwrap() blobstore.Store { return s.next }

// Put implements blobstore.Store. It is idempotent, so retrying after a lost response is safe.
func (s *Store) Put(ctx context.Context, key string, data []byte) error {
	return s.o.Do(ctx, "put", key, func() error { return s.next.Put(ctx, key, data) })
}

func (s *Store) Stat(ctx context.Context, key string) (info blobstore.Info, err error) {
	err = s.o.Do(ctx, "stat", key, func() error {
		info, err = s.next.Stat(ctx, key)
		return err
	})
	return info, err
}

func (s *Store) Delete(ctx context.Context, key string) error {
	return s.o.Do(ctx, "delete", key, func() error { return s.next.Delete(ctx, key) })
}

// Copy implements blobstore.Copier.
func (s *Store) Copy(ctx context.Context, from, to string) error {
	if !blobstore.CanCopy(s.next) {
		return blobstore.Copy(ctx, s.next, from, to) // returns the ErrUnsupported error, without retries
	}
	return s.o.Do(ctx, "copy", to, func() error { return blobstore.Copy(ctx, s.next, from, to) })
}

func (s *Store) Capacity(ctx context.Context) (c blobstore.Capacity, err error) {
	err = s.o.Do(ctx, "capacity", "", func() error {
		c, err = s.next.Capacity(ctx)
		return err
	})
	return c, err
}

// listPage is how many keys earn a listing a new retry budget. A large store takes thousands of requests to list.
const listPage = 1000

// List implements blobstore.Store. A failed listing resumes after the last key passed to fn. Errors from fn are not
// retried.
func (s *Store) List(ctx context.Context, prefix, after string, fn func(blobstore.Info) error) error {
	b := s.o.budget("list", prefix)
	for {
		var stopped error
		listed := 0
		err := s.next.List(ctx, prefix, after, func(i blobstore.Info) error {
			stopped = fn(i)
			if stopped == nil {
				after = i.Key
				listed++
			}
			return stopped
		})
		if err == nil || stopped != nil {
			return err
		}
		if listed >= listPage {
			b = s.o.budget("list", prefix)
		}
		if err := b.again(ctx, "list", err); err != nil {
			return err
		}
	}
}

// Get implements blobstore.Store. If reading the body fails, it is reopened at that offset. A broken connection that
// has delivered data is resumed at once. Other failures count against the call's retry budget.
func (s *Store) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	r := &reader{s: s, ctx: ctx, key: key, off: off, left: n, budget: s.o.budget("get", key)}
	if err := r.open(); err != nil {
		return nil, err
	}
	return r, nil
}

// reader is a body that resumes after errors. That is safe because objects are immutable.
type reader struct {
	s      *Store
	ctx    context.Context
	key    string
	off    int64 // of the next byte
	left   int64 // remaining bytes; negative means up to the end
	opened int64 // the offset at which body began
	budget *budget
	body   io.ReadCloser // nil after it broke and was closed
	err    error         // returned by every later Read
}

func (r *reader) open() error {
	for {
		body, err := r.s.next.Get(r.ctx, r.key, r.off, r.left)
		if err == nil {
			r.body = body
			r.opened = r.off
			return nil
		}
		if err := r.budget.again(r.ctx, "get", err); err != nil {
			return err
		}
	}
}

func (r *reader) Read(p []byte) (int, error) {
	for r.err == nil {
		n, err := r.body.Read(p)
		r.off += int64(n)
		if r.left > 0 {
			r.left -= int64(n)
		}
		if err == nil {
			return n, nil
		}
		r.err = r.recover(err)
		if n > 0 {
			return n, nil // the error, if any, comes with the next Read
		}
	}
	return 0, r.err
}

// recover reopens the body, or returns the error for the caller. An error after the last byte is not retried, because
// it means that the store sent too much.
func (r *reader) recover(err error) error {
	if err == io.EOF || r.left == 0 {
		return err
	}
	if r.off > r.opened && blobstore.KindOf(err) == blobstore.KindUnavailable && r.ctx.Err() == nil {
		r.budget.progressed("read", err)
	} else if err := r.budget.again(r.ctx, "read", err); err != nil {
		return err
	}
	_ = r.body.Close() // broken already
	r.body = nil
	if err := r.open(); err != nil {
		return fmt.Errorf("resume read at %d: %w", r.off, err)
	}
	return nil
}

func (r *reader) Close() error {
	if r.err == nil {
		r.err = io.ErrClosedPipe
	}
	if r.body == nil {
		return nil
	}
	return r.body.Close()
}
