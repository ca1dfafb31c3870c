package manage

import (
	"net/http"

	"loggia/api/v1"
)

// HoldExpiry serves POST /v1/expiry/hold.
func (h *Handler) HoldExpiry(r *http.Request, in v1.HoldExpiryRequest) error {
	return h.s.Cluster.HoldExpiry(r.Context(), in)
}

// ResumeExpiry serves POST /v1/expiry/resume.
func (h *Handler) ResumeExpiry(r *http.Request, in v1.ResumeExpiryRequest) error {
	return h.s.Cluster.ResumeExpiry(r.Context(), in)
}
