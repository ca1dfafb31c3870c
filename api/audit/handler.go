package audit

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"loggia/gallery"
)

const (
	correlationHeader = "X-Ms-Correlation-Request-Id"
	maxCorrelationID  = 128
	addressHeader     = "Loggia-Client-Address" // trusted only from other nodes
)

// Handler gives each request an origin, passes to record those that apply does not log, and to count those that read
// disk data. Both may be nil and must not block.
// forwarded reports whether a request came through another node.
func Handler(next http.Handler, record func(gallery.Event), count func(Use), forwarded func(*http.Request) bool) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The headers travel with the request if it is forwarded.
		if !forwarded(r) {
			host, _, _ := net.SplitHostPort(r.RemoteAddr)
			r.Header.Set(addressHeader, host)
		}
		if id := r.Header.Get(correlationHeader); id == "" || len(id) > maxCorrelationID {
			r.Header.Set(correlationHeader, uuid.NewString())
		}
		origin := gallery.Origin{
			Address:       r.Header.Get(addressHeader),
			Method:        r.Method,
			CorrelationID: r.Header.Get(correlationHeader),
		}
		w.Header().Set(correlationHeader, origin.CorrelationID)

		// Until a handler names the target, the path is not logged: it can be a signed URL.
		t := &trail{attempt: gallery.Event{
			Operation: "Loggia.Identity/authenticate/action",
			Resource:  "/providers/Loggia.Identity",
			Origin:    origin,
		}}
		ctx, sources := WithSources(context.WithValue(WithOrigin(r.Context(), origin), trailKey{}, t))
		out := &statusWriter{
			ResponseWriter: w,
			onStatus: func(status int) {
				// A write can commit although its client has left or its outcome is unknown.
				refused := status >= http.StatusBadRequest && status < http.StatusInternalServerError && ctx.Err() == nil
				if !refused && record != nil {
					sources.Record(record)
				}
				if status == http.StatusPreconditionFailed && r.Header.Get("If-None-Match") == "*" {
					return // a create-if-absent, which every publish sends for its gallery and definition
				}
				event := t.outcome(status, w.Header().Get("x-ms-error-code"))
				if event.Category != "" && record != nil {
					record(event)
				}
				if use, ok := t.useOf(event, status, w.Header()); ok && count != nil {
					count(use)
				}
			},
		}
		next.ServeHTTP(out, r.WithContext(ctx))
	})
}

// InProcess is Handler for a write that runs outside a request, such as one of a deployment. If the write fails, call
// failed with its status and error code. Inside a request, failed does nothing, since the request is logged.
func InProcess(ctx context.Context, operation, id string,
	record func(gallery.Event)) (_ context.Context, failed func(status int, code string)) {
	if record == nil || ctx.Value(trailKey{}) != nil {
		return ctx, func(int, string) {}
	}
	t := &trail{attempt: newEvent(ctx, gallery.CategoryAdministrative, operation, id)}
	return context.WithValue(ctx, trailKey{}, t), func(status int, code string) {
		if event := t.outcome(status, code); event.Category != "" {
			record(event)
		}
	}
}

// outcome returns the event of a response. Without a category there is nothing to log.
func (t *trail) outcome(status int, code string) gallery.Event {
	t.mu.Lock()
	defer t.mu.Unlock()
	event := t.attempt
	switch {
	case t.committed:
		return gallery.Event{}
	case status < http.StatusBadRequest:
		event.Status = gallery.EventSucceeded
		event.Note = cmp.Or(event.Note, t.subject)
		if event.Method == http.MethodDelete {
			event.Note = strings.TrimPrefix(t.subject+"; nothing to delete", "; ")
		}
		return event
	case t.denied.Operation != "" && (status == http.StatusForbidden || status == http.StatusNotFound):
		event = t.denied
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		event.Category = gallery.CategorySecurity
	}
	event.Note = cmp.Or(event.Note, t.subject)
	event.Status, event.Code = gallery.EventFailed, cmp.Or(code, strings.ReplaceAll(http.StatusText(status), " ", ""))
	return event
}

// statusWriter reports the status as the response starts, so that a long download is logged when it begins.
type statusWriter struct {
	http.ResponseWriter
	onStatus func(int)
	started  bool
}

func (w *statusWriter) start(status int) {
	if !w.started && status >= http.StatusOK {
		w.started = true
		w.onStatus(status)
	}
}

func (w *statusWriter) WriteHeader(status int) {
	w.start(status)
	w.ResponseWriter.WriteHeader(status)
}

func (w *statusWriter) Write(p []byte) (int, error) {
	w.start(http.StatusOK)
	return w.ResponseWriter.Write(p)
}

func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
