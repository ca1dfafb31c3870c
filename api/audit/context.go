// Package audit connects requests to the activity log. It carries a request's origin to the commands that it proposes,
// and reports the requests that propose none.
package audit

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"

	"loggia/api/authn"
	"loggia/gallery"
)

type (
	originKey struct{}
	trailKey  struct{}
)

// WithOrigin returns a context whose writes are logged with the given origin.
func WithOrigin(ctx context.Context, o gallery.Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

func OriginOf(ctx context.Context) gallery.Origin {
	o, _ := ctx.Value(originKey{}).(gallery.Origin)
	if p, ok := authn.From(ctx); ok && p.Name != "" {
		o.CallerName = p.Name
	}
	o.Truncate()
	return o
}

// WithNote adds a note to the events of the context's writes. It must not contain secrets.
func WithNote(ctx context.Context, note string) context.Context {
	o := OriginOf(ctx)
	o.Note = strings.TrimPrefix(o.Note+"; "+note, "; ")
	return WithOrigin(ctx, o)
}

// trail collects what the handlers learn about one request.
type trail struct {
	mu        sync.Mutex
	attempt   gallery.Event // its category is empty for a request that is logged only if it is denied
	denied    gallery.Event
	subject   string // see Subject
	committed bool
	content   bool   // see Content
	selected  string // see Selected
	serving   bool   // see Serving
}

func updateTrail(ctx context.Context, change func(*trail)) {
	if t, ok := ctx.Value(trailKey{}).(*trail); ok {
		t.mu.Lock()
		defer t.mu.Unlock()
		change(t)
	}
}

func newEvent(ctx context.Context, category, operation, id string) gallery.Event {
	if id == "" || id == gallery.RootScope {
		provider, _, _ := strings.Cut(operation, "/")
		id = "/providers/" + provider
	}
	p, _ := authn.From(ctx)
	return gallery.Event{Category: category, Operation: operation, Resource: id, Caller: p.Actor(), Origin: OriginOf(ctx)}
}

// Attempt names what a request is about to do. A write is logged with any outcome, other requests only if denied.
func Attempt(ctx context.Context, operation, id string, write bool) {
	category := ""
	if write {
		category = gallery.CategoryAdministrative
	}
	updateTrail(ctx, func(t *trail) { t.attempt = newEvent(ctx, category, operation, id) })
}

// DryRun notes that a request for a write only previews it. Like a read, the request is then logged only if it is denied.
func DryRun(ctx context.Context) { updateTrail(ctx, func(t *trail) { t.attempt.Category = "" }) }

// Subject names what a request is about, if the scope of its permission check does not. The name becomes the note of the
// event if the request proposes no command.
func Subject(ctx context.Context, name string) { updateTrail(ctx, func(t *trail) { t.subject = name }) }

// Download marks a request that returns the contents of a resource. Call it before the response starts.
func Download(ctx context.Context, resourceType, id string) {
	updateTrail(ctx, func(t *trail) { t.attempt = newEvent(ctx, gallery.CategoryDataAccess, resourceType+"/read", id) })
}

// Denied notes a failed permission check. It is logged if the request ends with 403 or 404.
func Denied(ctx context.Context, operation, id string) {
	updateTrail(ctx, func(t *trail) { t.denied = newEvent(ctx, gallery.CategorySecurity, operation, id) })
}

// Committed notes that the request is logged elsewhere: by apply, or by the node that it was forwarded to.
func Committed(ctx context.Context) { updateTrail(ctx, func(t *trail) { t.committed = true }) }

// Resolved replaces the resource of a download that was requested by an alias, such as "latest" or a shared name.
func Resolved(ctx context.Context, id string) {
	updateTrail(ctx, func(t *trail) {
		if t.attempt.Category == gallery.CategoryDataAccess {
			t.attempt.Resource = id
		}
	})
}

// Detached returns a context whose lookups and refusals do not appear in the request's event. It is for checks that
// the node makes on its own initiative.
func Detached(ctx context.Context) context.Context { return context.WithValue(ctx, trailKey{}, nil) }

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

// Use is a successful read of a resource's contents, for the download counts.
type Use struct {
	Resource string // ARM id
	Client   string // the caller and its address
	Part     Part
	Serving  bool // the client is serving the resource over NBD
}

// Part says which part of a download a request is.
type Part int

// The parts.
const (
	Continuation Part = iota // chunks, a later range or a revalidation
	FirstRange               // a range from the first byte, which some clients read several times
	Start                    // a whole file, a manifest or a copy
)

const sourceNote = "used as a source"

// Content marks the response of a Download as disk data, unlike a checksum or a listing.
func Content(ctx context.Context) { updateTrail(ctx, func(t *trail) { t.content = true }) }

// Selected marks a response that begins a pull of a resource without holding its data. The resource is in use from then
// on, although the client may get the data from its cache or from another node. No download is counted or logged.
func Selected(ctx context.Context, id string) { updateTrail(ctx, func(t *trail) { t.selected = id }) }

// Serving marks a request by which a client says that it is serving the resource over NBD.
func Serving(ctx context.Context) { updateTrail(ctx, func(t *trail) { t.serving = true }) }

// useOf returns the use that a response makes, if any. The event is its outcome.
func (t *trail) useOf(event gallery.Event, status int, header http.Header) (Use, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	use := Use{Resource: event.Resource, Client: event.Caller + " " + event.Address, Serving: t.serving}
	switch {
	case t.selected != "":
		return Use{Resource: t.selected, Part: Continuation}, status < http.StatusBadRequest
	case status == http.StatusOK && event.Method == http.MethodGet:
		use.Part = Start
	case status == http.StatusPartialContent && strings.HasPrefix(header.Get("Content-Range"), "bytes 0-"):
		use.Part = FirstRange
	}
	return use, t.content && event.Category == gallery.CategoryDataAccess && event.Status == gallery.EventSucceeded &&
		event.Method != http.MethodHead
}

// SourceUse returns the use that the event of a Source stands for. It reports false for other events.
func SourceUse(event gallery.Event) (Use, bool) {
	return Use{Resource: event.Resource, Part: Start},
		event.Category == gallery.CategoryDataAccess && strings.HasSuffix(event.Note, sourceNote)
}
