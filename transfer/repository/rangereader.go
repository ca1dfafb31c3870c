package repository

import (
	"context"
	"errors"
	"io"
	"time"
)

// bufferWaitTimeout is how long an open request may wait for its next buffer, since it occupies a connection and a
// request slot of the store. After a timeout, the reader uses one request per group.
const bufferWaitTimeout = 100 * time.Millisecond

// rangeReader reads consecutive spans of a pack with one request, each span into its own buffer. A request can thus
// cover a whole pack while using little memory.
type rangeReader struct {
	r    *Repository
	next chan fetched // spans that have a buffer, in order; closed after the last one
	end  int64        // end offset of the last span
	body io.ReadCloser
	at   int64 // current offset of body in the pack
	each bool  // one request for each span
}

// follows reports whether b starts at most ReadGap bytes after a in the same pack, so that one request can read both.
func follows(a, b span) bool {
	gap := b[0].FrameOffset - a.end()
	return samePack(a[0], b[0]) && gap >= 0 && gap <= ReadGap
}

// runs splits sorted spans into runs that need one request each.
func runs(spans []span) (all [][]span) {
	for i, s := range spans {
		if i == 0 || !follows(spans[i-1], s) {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], s)
	}
	return all
}

// read fills the spans from s.next until that channel is closed.
func (s *rangeReader) read(ctx context.Context) error {
	defer s.stop()
	for {
		f, ok := s.nextSpan()
		if !ok {
			return ctx.Err()
		}
		if err := s.fill(ctx, f); err != nil {
			return err
		}
		close(f.ready)
	}
}

// nextSpan waits for the next span. It closes the open request if that takes longer than bufferWaitTimeout.
func (s *rangeReader) nextSpan() (f fetched, ok bool) {
	if s.body != nil {
		t := time.NewTimer(bufferWaitTimeout)
		defer t.Stop()
		select {
		case f, ok = <-s.next:
			return f, ok
		case <-t.C:
			s.stop()
			s.each = true
		}
	}
	f, ok = <-s.next
	return f, ok
}

func (s *rangeReader) fill(ctx context.Context, f fetched) error {
	off, b := f.span[0].FrameOffset, f.buf[:f.span.length()]
	if s.body == nil && s.r.readCached(f.span[0], off, b) {
		return nil
	}
	if s.body == nil && (s.each || f.span.end() == s.end) {
		return s.r.readRange(ctx, f.span[0], off, b)
	}
	err := s.continueRequest(ctx, f, off, b)
	if err == nil || !errors.Is(err, ErrDamaged) {
		return err
	}
	s.stop() // a truncated pack may still contain this span
	s.each = true
	return s.r.readRange(ctx, f.span[0], off, b)
}

// continueRequest reads a span from the open request, and opens one if there is none.
func (s *rangeReader) continueRequest(ctx context.Context, f fetched, off int64, b []byte) (err error) {
	key := s.r.packKey(f.span[0])
	if s.body == nil {
		s.r.requests.Add(1)
		if s.body, err = s.r.Store.Get(ctx, key, off, s.end-off); err != nil {
			s.body = nil
			return readError(key, err)
		}
		s.at = off
	}
	if _, err := io.CopyN(io.Discard, s.body, off-s.at); err != nil {
		return readError(key, err)
	}
	if _, err := io.ReadFull(s.body, b); err != nil {
		return readError(key, err)
	}
	s.at = off + int64(len(b))
	return nil
}

// stop closes the open request, if any.
func (s *rangeReader) stop() {
	if s.body != nil {
		_ = s.body.Close() // the needed bytes have been read
		s.body = nil
	}
}
