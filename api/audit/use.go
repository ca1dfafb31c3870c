package audit

import (
	"context"
	"net/http"
	"strings"

	"loggia/gallery"
)

// Use is a successful read of a resource's contents, for the download counts.
type Use struct {
	Resource string // ARM id
	Client   string // the caller and its address
	Part     Part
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

// useOf returns the use that a response makes, if any. The event is its outcome.
func (t *trail) useOf(event gallery.Event, status int, header http.Header) (Use, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	use := Use{Resource: event.Resource, Client: event.Caller + " " + event.Address}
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
