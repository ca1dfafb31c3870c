package manage

import (
	"context"
	"net/http"

	"loggia/api/resource"
	"loggia/api/respond"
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

func (h *handler) sharing() {
	h.read("/v1/catalog/{kind}", h.catalog)
	h.write("POST", versionPath+"/report", decoding(func(r *http.Request, in v1.Violation) (any, error) {
		ref, _ := sharedRequest(r)
		return nil, h.s.Sharing.ReportVersion(r.Context(), ref, in)
	}))
	h.read("/v1/reports", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		return list(h.s.Sharing.Reports(r.Context())), nil
	})
	h.write("POST", "/v1/reports/quarantine", decoding(func(r *http.Request, in v1.Violation) (any, error) {
		return nil, h.s.Sharing.DecideReports(r.Context(), r.URL.Query().Get("id"), &in)
	}))
	h.write("DELETE", "/v1/reports", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		return nil, h.s.Sharing.DecideReports(r.Context(), r.URL.Query().Get("id"), nil)
	})
}

func (h *handler) regionAccess() {
	restrict := func(_ http.ResponseWriter, r *http.Request) (any, error) {
		return nil, h.s.Cluster.RestrictRegion(r.Context(), r.PathValue("region"), r.Method == http.MethodPut)
	}
	h.write("PUT", "/v1/regions/{region}/restriction", restrict)
	h.write("DELETE", "/v1/regions/{region}/restriction", restrict)
	h.read("/v1/region-access", func(_ http.ResponseWriter, r *http.Request) (any, error) {
		return list(h.s.Cluster.RegionAccess(resource.ScopeOf(r.Context()).Subscription)), nil
	})
	h.write("POST", "/v1/region-access", decoding(func(r *http.Request, in v1.RegionAccess) (any, error) {
		in.Subscription, in.State = string(resource.ScopeOf(r.Context()).Subscription), string(gallery.RegionAccessPending)
		return h.s.Cluster.PutRegionAccess(r.Context(), in)
	}))
	h.read("/v1/region-requests", func(http.ResponseWriter, *http.Request) (any, error) {
		return list(h.s.Cluster.RegionRequests()), nil
	})
	h.write("PUT", "/v1/region-requests", decoding(func(r *http.Request, in v1.RegionAccess) (any, error) {
		return h.s.Cluster.PutRegionAccess(r.Context(), in)
	}))
}

// decoding adapts a route that takes a JSON body.
func decoding[Body any](serve func(*http.Request, Body) (any, error)) answer {
	return func(w http.ResponseWriter, r *http.Request) (any, error) {
		var in Body
		if err := respond.Decode(w, r, &in); err != nil {
			return nil, err
		}
		return serve(r, in)
	}
}
