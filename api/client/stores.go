package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"loggia/api/v1"
)

// Stores lists the stores of a region, or of all regions if it is empty.
func (c *Client) Stores(ctx context.Context, region string) (v1.List[v1.StoreStatus], error) {
	return fetch[v1.List[v1.StoreStatus]](ctx, c, "/v1/stores", url.Values{"region": {region}})
}

// Store returns one store.
func (c *Client) Store(ctx context.Context, region, name string) (v1.StoreStatus, error) {
	return fetch[v1.StoreStatus](ctx, c, escape("v1", "stores", region, name), nil)
}

// DrainStore starts moving a store's replicas to the other stores of its region.
func (c *Client) DrainStore(ctx context.Context, region, name string) error {
	return c.do(ctx, call{method: http.MethodPost, path: escape("v1", "stores", region, name, "drain")})
}

// CancelDrain lets a draining store accept replicas again.
func (c *Client) CancelDrain(ctx context.Context, region, name string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "stores", region, name, "drain")})
}

// RemoveStore removes a store from the cluster. It deletes no objects.
func (c *Client) RemoveStore(ctx context.Context, region, name string, r v1.StoreRemoval) (v1.StoreRemoved, error) {
	q := url.Values{"lost": {strconv.FormatBool(r.Lost)}, "force": {strconv.FormatBool(r.Force)}}
	var out v1.StoreRemoved
	err := c.do(ctx, call{method: remove, path: escape("v1", "stores", region, name), query: q, out: &out})
	return out, err
}
