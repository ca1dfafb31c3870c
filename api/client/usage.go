package client

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"loggia/api/v1"
)

// Usage lists the subscription's quotas in a region, or in all regions if it is empty.
func (c *Client) Usage(ctx context.Context, region string) (v1.List[v1.Usage], error) {
	return fetch[v1.List[v1.Usage]](ctx, c, "/v1/usage", url.Values{"region": {region}})
}

// Quotas lists the overrides of default limits.
func (c *Client) Quotas(ctx context.Context) (v1.List[v1.Quota], error) {
	return fetch[v1.List[v1.Quota]](ctx, c, "/v1/quotas", nil)
}

// PutQuota overrides a default limit.
func (c *Client) PutQuota(ctx context.Context, q v1.Quota) (v1.Quota, error) {
	return store[v1.Quota](ctx, c, "/v1/quotas", q, Precondition{})
}

// RemoveQuota removes an override. q.Limit is ignored.
func (c *Client) RemoveQuota(ctx context.Context, q v1.Quota) error {
	query := url.Values{"name": {q.Name}, "subscriptionId": {q.Subscription}, "region": {q.Region}}
	return c.do(ctx, call{method: remove, path: "/v1/quotas", query: query})
}

// Prices returns the price table.
func (c *Client) Prices(ctx context.Context) (v1.Prices, error) {
	return fetch[v1.Prices](ctx, c, "/v1/prices", nil)
}

// PutPrices replaces the price table.
func (c *Client) PutPrices(ctx context.Context, p v1.Prices) (v1.Prices, error) {
	return store[v1.Prices](ctx, c, "/v1/prices", p, Precondition{})
}

// Cost returns the cost of a period.
func (c *Client) Cost(ctx context.Context, q v1.CostQuery) (v1.Cost, error) {
	query := url.Values{"by": {q.By}, "all": {strconv.FormatBool(q.All)}}
	for name, t := range map[string]time.Time{"from": q.From, "to": q.To} {
		if !t.IsZero() {
			query.Set(name, t.Format(time.RFC3339Nano))
		}
	}
	return fetch[v1.Cost](ctx, c, "/v1/cost", query)
}

// Estimate says what a change of a version would transfer, and changes nothing.
func (c *Client) Estimate(ctx context.Context, g, i, v string, r v1.EstimateRequest) (out v1.Estimate, err error) {
	err = c.do(ctx, call{method: post, path: versionPath(g, i, v, "estimate"), header: sampleHeader(r.Sample), in: r, out: &out})
	return out, err
}
