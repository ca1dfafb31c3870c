package activity

import (
	"cmp"
	"context"
	"iter"
	"os"
	"slices"
	"strings"

	"loggia/api/v1"
	"loggia/gallery"
)

// Query returns one page of the events that match q and lie in one of the visible scopes.
func (l *Log) Query(ctx context.Context, q v1.ActivityQuery, visible []string) (v1.ActivityPage, error) {
	if cutoff := l.Clock.Now().Add(-gallery.ActivityRetention); q.Since.Before(cutoff) {
		q.Since = cutoff
	}

	v := l.State.View()
	s := newSearch(q, visible)
	if !q.OldestFirst {
		s.scanEvents(v.RecentEvents())
	}
	for _, segment := range ordered(v.ActivitySegments(), q.OldestFirst) {
		if s.full() || !s.overlaps(segment) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return v1.ActivityPage{}, err
		}
		if err := l.scanSegment(ctx, s, segment); err != nil {
			return v1.ActivityPage{}, err
		}
	}
	if q.OldestFirst {
		s.scanEvents(v.RecentEvents())
	}

	page := v1.ActivityPage{Value: s.found, Head: v.ActivityHead().Sequence}
	if s.full() {
		page.Next = s.Cursor
	}
	return page, nil
}

// scanSegment continues a search in a segment. It fetches the file from another node if this node's is unreadable.
func (l *Log) scanSegment(ctx context.Context, s *search, segment *gallery.ActivitySegment) error {
	if s.scanFile(l.Archive.path(segment), segment) == nil {
		return nil
	}
	_, events, err := l.load(ctx, segment)
	if err == nil {
		s.scanEvents(events)
	}
	return err
}

func ordered[T any](items []T, forward bool) iter.Seq2[int, T] {
	if forward {
		return slices.All(items)
	}
	return slices.Backward(items)
}

// search is a running query. Its cursor moves with each event that it finds.
type search struct {
	v1.ActivityQuery
	visible           []string
	wanted            signature
	visibleSignatures []signature
	reader            segmentReader
	found             []gallery.Event
}

func newSearch(q v1.ActivityQuery, visible []string) *search {
	q.Limit, q.Scope = cmp.Or(q.Limit, v1.DefaultActivityLimit), cmp.Or(strings.TrimRight(q.Scope, "/"), gallery.RootScope)
	s := &search{ActivityQuery: q, visible: visible, visibleSignatures: make([]signature, len(visible)), found: []gallery.Event{}}
	s.wanted.addScope(q.Scope)
	s.wanted.add(q.Caller, q.Status, q.Category, q.Provider, q.CorrelationID)
	for i, scope := range visible {
		s.visibleSignatures[i].addScope(scope)
	}
	return s
}

func (s *search) full() bool { return len(s.found) >= s.Limit }

// ahead reports whether a sequence number comes after the cursor.
func (s *search) ahead(sequence uint64) bool {
	if s.OldestFirst {
		return sequence > s.Cursor
	}
	return s.Cursor == 0 || sequence < s.Cursor
}

func (s *search) overlaps(segment *gallery.ActivitySegment) bool {
	return (s.ahead(segment.First) || s.ahead(segment.Last)) && !segment.Newest.Before(s.Since) &&
		(s.Until.IsZero() || !segment.Oldest.After(s.Until))
}

func (s *search) matches(e *gallery.Event) bool {
	is := func(wanted, value string) bool { return wanted == "" || strings.EqualFold(wanted, value) }
	contains := func(scope string) bool { return gallery.InScope(scope, e.Resource) }
	return !e.Time.Before(s.Since) && (s.Until.IsZero() || !e.Time.After(s.Until)) &&
		(is(s.Caller, e.Caller) || is(s.Caller, e.CallerName)) && is(s.Status, e.Status) && is(s.Category, e.Category) &&
		is(s.Provider, e.Provider()) && is(s.CorrelationID, e.CorrelationID) &&
		contains(s.Scope) && slices.ContainsFunc(s.visible, contains)
}

func (s *search) consider(e *gallery.Event) {
	if !s.full() && s.ahead(e.Sequence) && s.matches(e) {
		s.found = append(s.found, *e)
		s.Cursor = e.Sequence
	}
}

func (s *search) scanEvents(events []*gallery.Event) {
	for _, e := range ordered(events, s.OldestFirst) {
		s.consider(e)
	}
}

func (s *search) scanFile(path string, segment *gallery.ActivitySegment) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := s.reader.open(file); err != nil {
		return err
	}

	for n := 0; n < s.reader.count && !s.full(); n++ {
		i := n
		if !s.OldestFirst {
			i = s.reader.count - 1 - n
		}
		if !s.reader.mayMatch(i, &s.wanted) {
			continue
		}
		sig := s.reader.signature(i)
		sequence := segment.First + uint64(i)
		if !s.ahead(sequence) || !slices.ContainsFunc(s.visibleSignatures, sig.contains) {
			continue
		}

		e, err := s.reader.event(i)
		if err != nil || e.Sequence != sequence {
			return cmp.Or(err, errCorrupt)
		}
		s.consider(e)
	}
	return nil
}
