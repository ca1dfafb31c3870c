package manage

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"loggia/api/authz"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
)

// ScrubService scrubs the stores of this node's region.
type ScrubService interface {
	// Check scrubs the stores of this node's region. It passes findings and progress to emit, never concurrently.
	Check(ctx context.Context, region string, r v1.CheckRequest, emit func(v1.CheckEvent) error) error
}

// writeTimeout is how long a client may take to read one line.
const writeTimeout = 30 * time.Second

// ScrubRegion serves POST /v1/regions/{region}/verify.
func (h *Handler) ScrubRegion(w http.ResponseWriter, r *http.Request) {
	var in v1.CheckRequest
	if err := respond.Decode(w, r, &in); err != nil {
		respond.Error(h.o.Log, w, r, err)
		return
	}
	l := &lines{w: w, out: http.NewResponseController(w), r: r}
	err := h.o.Scrub.Check(r.Context(), r.PathValue("region"), in, l.emit)
	switch {
	case err == nil:
		_ = l.emit(v1.CheckEvent{Type: "done"}) // fails only if the client is gone
	case l.begun:
		_ = l.emit(v1.CheckEvent{Type: "failed", Message: err.Error()})
	case r.Context().Err() == nil:
		respond.Error(h.o.Log, w, r, err)
	}
}

// lines writes one JSON object per line.
type lines struct {
	w     http.ResponseWriter
	out   *http.ResponseController
	r     *http.Request
	begun bool
}

func (l *lines) emit(e v1.CheckEvent) error {
	if err := authz.Still(l.r.Context()); err != nil {
		return err
	}
	b, err := json.Marshal(e)
	if err != nil {
		return err
	}
	if !l.begun {
		l.begun = true
		l.w.Header().Set("Content-Type", "application/x-ndjson")
		l.w.Header().Set("Cache-Control", "no-cache")
		l.w.WriteHeader(http.StatusOK)
	}
	if err := l.out.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	if _, err := l.w.Write(append(b, '\n')); err != nil {
		return &gallery.Error{Kind: gallery.ErrUnavailable, Op: "send lines", Err: err}
	}
	err = l.out.Flush()
	_ = l.out.SetWriteDeadline(time.Time{}) // the deadline must not affect the next response on this connection
	return err
}
