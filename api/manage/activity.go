package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
)

// ActivityService reads the activity log.
type ActivityService interface {
	Activity(context.Context, v1.ActivityQuery) (v1.ActivityPage, error)
	VerifyActivity(context.Context) (v1.ActivityVerified, error)
}

func (h *handler) activity() {
	h.read("/v1/activity", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		q, err := v1.ParseActivityQuery(r.URL.Query())
		if err != nil {
			return nil, err
		}
		return h.s.Activity.Activity(r.Context(), q)
	})
	// Not forwarded to the leader: each node verifies its own files.
	h.mux.HandleFunc(http.MethodPost, "/v1/activity/verify", func(w http.ResponseWriter, r *http.Request) {
		h.answer(w, r, func(http.ResponseWriter, *http.Request) (any, error) { return h.s.Activity.VerifyActivity(r.Context()) })
	}, h.settled)
}
