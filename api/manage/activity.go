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

// ListActivity serves GET /v1/activity.
func (h *Handler) ListActivity(r *http.Request) (out v1.ActivityPage, err error) {
	q, err := v1.ParseActivityQuery(r.URL.Query())
	if err != nil {
		return out, err
	}
	return h.s.Activity.Activity(r.Context(), q)
}

// VerifyActivity serves POST /v1/activity/verify.
func (h *Handler) VerifyActivity(r *http.Request) (v1.ActivityVerified, error) {
	return h.s.Activity.VerifyActivity(r.Context())
}
