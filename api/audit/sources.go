package audit

import (
	"context"
	"slices"
	"sync"

	"loggia/gallery"
)

type sourcesKey struct{}

// Sources collects the resources whose contents one write copies. A copy hands out bytes like a download, and its own
// event is in the log of the destination, which the source's owner may not be able to read.
type Sources struct {
	mu     sync.Mutex
	events []gallery.Event
}

// WithSources returns a context in which Source adds to a new collection.
func WithSources(ctx context.Context) (context.Context, *Sources) {
	s := &Sources{}
	return context.WithValue(ctx, sourcesKey{}, s), s
}

// Source notes that the context's write copies the contents of a resource.
func Source(ctx context.Context, resourceType, id string) {
	s, ok := ctx.Value(sourcesKey{}).(*Sources)
	if !ok {
		return
	}
	event := newEvent(WithNote(ctx, sourceNote), gallery.CategoryDataAccess, resourceType+"/read", id)
	event.Status = gallery.EventSucceeded
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.events, event) { // a write that is retried resolves its sources again
		s.events = append(s.events, event)
	}
}

// Record passes each source's event to record. Call it once the write has succeeded.
func (s *Sources) Record(record func(gallery.Event)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, event := range s.events {
		record(event)
	}
}
