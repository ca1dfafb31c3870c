package client

import (
	"context"
	"net/url"

	"loggia/api/v1"
	"loggia/gallery"
)

// Catalog lists the shared or community images with their latest version in a region, or in any if it is empty.
// Their Gallery can be passed to Images, Image, Versions, Version and Disk.
func (c *Client) Catalog(ctx context.Context, kind gallery.SharedKind, region string) (v1.List[v1.CatalogImage], error) {
	return fetch[v1.List[v1.CatalogImage]](ctx, c, escape("v1", "catalog", string(kind)), url.Values{"region": {region}})
}

// ReportVersion reports a community version to the operators.
func (c *Client) ReportVersion(ctx context.Context, ref gallery.SharedRef, report v1.Violation) error {
	return c.do(ctx, call{method: post, path: versionPath(ref.Gallery.String(), ref.Image, ref.Version, "report"), in: report})
}

// Reports lists the reported and the quarantined versions.
func (c *Client) Reports(ctx context.Context) (v1.List[v1.ReportedVersion], error) {
	return fetch[v1.List[v1.ReportedVersion]](ctx, c, "/v1/reports", nil)
}

// Quarantine hides a community version from consumers.
func (c *Client) Quarantine(ctx context.Context, ref gallery.SharedRef, reason v1.Violation) error {
	return c.do(ctx, call{method: post, path: "/v1/reports/quarantine", query: url.Values{"id": {ref.ID()}}, in: reason})
}

// DismissReports deletes the reports about a version and lifts its quarantine.
func (c *Client) DismissReports(ctx context.Context, ref gallery.SharedRef) error {
	return c.do(ctx, call{method: remove, path: "/v1/reports", query: url.Values{"id": {ref.ID()}}})
}

// RestrictRegion sets whether subscriptions need approval for a region.
func (c *Client) RestrictRegion(ctx context.Context, region string, restricted bool) error {
	method := remove
	if restricted {
		method = put
	}
	return c.do(ctx, call{method: method, path: escape("v1", "regions", region, "restriction")})
}

// RegionAccess lists the restricted regions with the state of the selected subscription's request.
func (c *Client) RegionAccess(ctx context.Context) (v1.List[v1.RegionAccess], error) {
	return fetch[v1.List[v1.RegionAccess]](ctx, c, "/v1/region-access", nil)
}

// RequestRegionAccess requests a restricted region for the selected subscription.
func (c *Client) RequestRegionAccess(ctx context.Context, region, reason string) (v1.RegionAccess, error) {
	var out v1.RegionAccess
	err := c.do(ctx, call{method: post, path: "/v1/region-access", in: v1.RegionAccess{Region: region, Reason: reason}, out: &out})
	return out, err
}

// RegionRequests lists the requests of all subscriptions.
func (c *Client) RegionRequests(ctx context.Context) (v1.List[v1.RegionAccess], error) {
	return fetch[v1.List[v1.RegionAccess]](ctx, c, "/v1/region-requests", nil)
}

// DecideRegionAccess approves or denies a subscription's access to a region.
func (c *Client) DecideRegionAccess(ctx context.Context, decision v1.RegionAccess) (v1.RegionAccess, error) {
	return store[v1.RegionAccess](ctx, c, "/v1/region-requests", decision, Precondition{})
}
