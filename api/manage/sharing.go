package manage

import (
	"context"
	"net/http"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// SharingService is what the routes of catalogs and reports need.
type SharingService interface {
	resource.SharedReader
	ReportVersion(context.Context, gallery.SharedRef, v1.Violation) error
	Reports(context.Context) []v1.ReportedVersion
	DecideReports(ctx context.Context, id string, quarantine *v1.Violation) error
}

// RegionAccessService is what the routes of restricted regions need.
type RegionAccessService interface {
	RestrictRegion(ctx context.Context, region string, restricted bool) error
	RegionAccess(gallery.SubscriptionID) []v1.RegionAccess
	RegionRequests() []v1.RegionAccess
	PutRegionAccess(context.Context, v1.RegionAccess) (v1.RegionAccess, error)
}

// ReportVersion serves POST .../{v}/report.
func (h *Handler) ReportVersion(r *http.Request, in v1.Violation) error {
	ref, _, _ := sharedRequest(r)
	return h.s.Sharing.ReportVersion(r.Context(), ref, in)
}

// ListReports serves GET /v1/reports.
func (h *Handler) ListReports(r *http.Request) (v1.List[v1.ReportedVersion], error) {
	return list(h.s.Sharing.Reports(r.Context())), nil
}

// QuarantineVersion serves POST /v1/reports/quarantine.
func (h *Handler) QuarantineVersion(r *http.Request, in v1.Violation) error {
	return h.s.Sharing.DecideReports(r.Context(), r.URL.Query().Get("id"), &in)
}

// DismissReports serves DELETE /v1/reports.
func (h *Handler) DismissReports(r *http.Request) error {
	return h.s.Sharing.DecideReports(r.Context(), r.URL.Query().Get("id"), nil)
}

// RestrictRegion serves PUT /v1/regions/{region}/restriction.
func (h *Handler) RestrictRegion(r *http.Request) error {
	return h.s.Cluster.RestrictRegion(r.Context(), r.PathValue("region"), true)
}

// UnrestrictRegion serves DELETE /v1/regions/{region}/restriction.
func (h *Handler) UnrestrictRegion(r *http.Request) error {
	return h.s.Cluster.RestrictRegion(r.Context(), r.PathValue("region"), false)
}

// ListRegionAccess serves GET /v1/region-access.
func (h *Handler) ListRegionAccess(r *http.Request) (v1.List[v1.RegionAccess], error) {
	return list(h.s.Cluster.RegionAccess(resource.ScopeOf(r.Context()).Subscription)), nil
}

// RequestRegionAccess serves POST /v1/region-access.
func (h *Handler) RequestRegionAccess(r *http.Request, in v1.RegionAccess) (v1.RegionAccess, error) {
	in.Subscription, in.State = string(resource.ScopeOf(r.Context()).Subscription), string(gallery.RegionAccessPending)
	return h.s.Cluster.PutRegionAccess(r.Context(), in)
}

// ListRegionRequests serves GET /v1/region-requests.
func (h *Handler) ListRegionRequests(r *http.Request) (v1.List[v1.RegionAccess], error) {
	return list(h.s.Cluster.RegionRequests()), nil
}

// DecideRegionRequest serves PUT /v1/region-requests.
func (h *Handler) DecideRegionRequest(r *http.Request, in v1.RegionAccess) (v1.RegionAccess, error) {
	return h.s.Cluster.PutRegionAccess(r.Context(), in)
}
