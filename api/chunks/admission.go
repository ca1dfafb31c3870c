package chunks

import (
	"net/http"
	"time"

	"loggia/api/respond"
	"loggia/gallery"
	"loggia/internal/admission"
)

// readLimits apply to each route that reads image data. A queued request costs only its connection: its body is not
// read yet. Clients time out after 1 minute of silence.
var readLimits = admission.Options{Capacity: 192, Headroom: true, MaxQueued: 1024, MaxWait: 30 * time.Second,
	StallTimeout: admission.StallTimeout}

// admit wraps a handler in its own admission queue.
func (h *Handler) admit(next http.HandlerFunc) http.HandlerFunc {
	slots := admission.New(readLimits)
	return func(w http.ResponseWriter, r *http.Request) {
		w, r = respond.Watch(w, r, respond.OwnerOf(r.Context()))
		slot, err := slots.Acquire(r.Context(), admission.RequestFor(r.Context(), 1))
		if err != nil {
			w.Header().Set("Retry-After", "2")
			w.Header().Set("Connection", "close") // idle connections cost memory too
			respond.Error(h.log, w, r, &gallery.Error{Kind: gallery.ErrLimit, Op: "read disk",
				Message: "the node has too many readers; retry in 2 seconds"})
			return
		}
		defer slot.Release()
		next(w, r)
	}
}
