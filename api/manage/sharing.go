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
	SharedChannels(context.Context, gallery.SharedRef, resource.SharedQuery) ([]v1.Channel, error)
	ReportVersion(context.Context, gallery.SharedRef, gallery.Violation) error
	NameRecipients(context.Context, []gallery.SubscriptionID, []gallery.TenantID) []v1.Recipient
	Reports(context.Context) ([]v1.ReportedVersion, error)
	DecideReports(ctx context.Context, id string, quarantine *gallery.Violation) error
}

// RegionAccessService is what the routes of restricted regions need.
type RegionAccessService interface {
	RestrictRegion(ctx context.Context, region string, restricted bool) error
	RegionAccess(context.Context, gallery.SubscriptionID) ([]resource.RegionAccess, error)
	RegionRequests(context.Context) ([]resource.RegionAccess, error)
	PutRegionAccess(context.Context, gallery.RegionAccess) (resource.RegionAccess, error)
}

// ListRecipients serves GET /v1/galleries/{g}/recipients.
func (h *Handler) ListRecipients(r *http.Request) (v1.List[v1.Recipient], error) {
	return get(r, galleryRef, h.s.Galleries.Gallery, func(g gallery.Gallery) v1.List[v1.Recipient] {
		return list(h.s.Sharing.NameRecipients(r.Context(), g.Sharing.Subscriptions, g.Sharing.Tenants))
	})
}

// ReportVersion serves POST .../{v}/report.
func (h *Handler) ReportVersion(r *http.Request, in v1.Violation) error {
	ref, _, _ := sharedRequest(r)
	in.Category = violationCategory(in.Category)
	return h.s.Sharing.ReportVersion(r.Context(), ref, gallery.Violation(in))
}

func (h *Handler) ListReports(r *http.Request) (v1.List[v1.ReportedVersion], error) {
	all, err := h.s.Sharing.Reports(r.Context())
	return list(all), err
}

func (h *Handler) QuarantineVersion(r *http.Request, in v1.Violation) error {
	in.Category = violationCategory(in.Category)
	return h.s.Sharing.DecideReports(r.Context(), r.URL.Query().Get("id"), (*gallery.Violation)(&in))
}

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

func (h *Handler) ListRegionAccess(r *http.Request) (v1.List[v1.RegionAccess], error) {
	all, err := h.s.Cluster.RegionAccess(r.Context(), resource.ScopeOf(r.Context()).Subscription)
	return list(each(all, showRegionAccess)), err
}

func (h *Handler) RequestRegionAccess(r *http.Request, in v1.RegionAccess) (v1.RegionAccess, error) {
	in.Subscription = string(resource.ScopeOf(r.Context()).Subscription)
	in.State = string(gallery.RegionAccessPending)
	return h.DecideRegionRequest(r, in)
}

func (h *Handler) ListRegionRequests(r *http.Request) (v1.List[v1.RegionAccess], error) {
	all, err := h.s.Cluster.RegionRequests(r.Context())
	return list(each(all, showRegionAccess)), err
}

func (h *Handler) DecideRegionRequest(r *http.Request, in v1.RegionAccess) (v1.RegionAccess, error) {
	row, err := h.s.Cluster.PutRegionAccess(r.Context(), gallery.RegionAccess{
		Region:       gallery.RegionName(in.Region),
		Subscription: gallery.SubscriptionID(in.Subscription),
		State:        regionAccessState(in.State),
		Reason:       in.Reason,
	})
	return showRegionAccess(row), err
}

func showRegionAccess(a resource.RegionAccess) v1.RegionAccess {
	return v1.RegionAccess{
		Region:           string(a.Region),
		Subscription:     string(a.Subscription),
		SubscriptionName: a.SubscriptionName,
		State:            string(a.State),
		Reason:           a.Reason,
		Updated:          a.Updated,
	}
}
