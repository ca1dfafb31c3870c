package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"loggia/api/v1"
	"loggia/gallery"
)

// Stores lists the stores of a region, or of all regions if region is empty.
func (c *Client) Stores(ctx context.Context, region string) (v1.List[v1.StoreStatus], error) {
	return fetch[v1.List[v1.StoreStatus]](ctx, c, "/v1/stores", url.Values{"region": {region}})
}

// StoresWithUsage is Stores with their Usage, which takes up to 3 seconds longer.
func (c *Client) StoresWithUsage(ctx context.Context, region string) (v1.List[v1.StoreStatus], error) {
	return fetch[v1.List[v1.StoreStatus]](ctx, c, "/v1/stores", url.Values{"region": {region}, "usage": {"true"}})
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

// DrainRegion takes the next step of moving all data out of a region. Repeat it until nothing is pending or waiting.
func (c *Client) DrainRegion(ctx context.Context, name, to string) (v1.RegionDrain, error) {
	var out v1.RegionDrain
	err := c.do(ctx, call{method: post, path: escape("v1", "regions", name, "drain"), in: v1.RegionDrainRequest{To: to}, out: &out})
	return out, err
}

// Spread returns the planned and the unfinished moves between a region's stores.
func (c *Client) Spread(ctx context.Context, region string) (v1.Spread, error) {
	return fetch[v1.Spread](ctx, c, escape("v1", "regions", region, "spread"), nil)
}

// StartSpread starts the moves that spread a region's replicas over its stores.
func (c *Client) StartSpread(ctx context.Context, region string) (v1.Spread, error) {
	var out v1.Spread
	err := c.do(ctx, call{method: post, path: escape("v1", "regions", region, "spread"), out: &out})
	return out, err
}

// CancelSpread drops the unfinished moves that StartSpread has started.
func (c *Client) CancelSpread(ctx context.Context, region string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "regions", region, "spread")})
}

// Collections returns the state of garbage collection in a region's store. An empty region or store selects all of them.
func (c *Client) Collections(ctx context.Context, region, store string) (v1.Collections, error) {
	q := url.Values{}
	for name, v := range map[string]string{"region": region, "store": store} {
		if v != "" {
			q.Set(name, v)
		}
	}
	return fetch[v1.Collections](ctx, c, "/v1/collections", q)
}

// Collect starts garbage collection.
func (c *Client) Collect(ctx context.Context, r v1.CollectRequest) (v1.Collecting, error) {
	var out v1.Collecting
	return out, c.do(ctx, call{method: post, path: "/v1/collections", in: r, out: &out})
}

// SwitchCollection turns garbage collection on or off in all regions.
func (c *Client) SwitchCollection(ctx context.Context, off bool) error {
	return c.do(ctx, call{method: post, path: "/v1/collections/switch", in: v1.CollectionSwitch{Off: off}})
}

// Check scrubs a region's stores and calls fn for each line of the response. If the response breaks off, the scrub ends
// too.
func (c *Client) Check(ctx context.Context, region string, r v1.CheckRequest, fn func(v1.CheckEvent) error) error {
	if fn == nil {
		fn = func(v1.CheckEvent) error { return nil }
	}
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	resp, err := c.openRetrying(ctx, call{
		method: post,
		path:   escape("v1", "regions", region, "verify"),
		body:   b,
		stream: "application/x-ndjson",
		slow:   verySlowCall,
	})
	if err != nil {
		return err
	}
	defer resp.Body.Close()

	s := bufio.NewScanner(resp.Body)
	s.Buffer(make([]byte, 64<<10), maxEvent)
	for s.Scan() {
		var e v1.CheckEvent
		if err := json.Unmarshal(s.Bytes(), &e); err != nil && s.Err() != nil { // the response broke off within the line
			break
		} else if err != nil {
			return fmt.Errorf("read scrub result: %w", err)
		}
		if e.Type == "failed" {
			return &gallery.Error{Kind: gallery.ErrUnavailable, Op: "verify", Resource: region, Message: e.Message}
		}
		if err := fn(e); err != nil {
			return err
		}
		if e.Type == "done" {
			return nil
		}
	}

	return &gallery.Error{
		Kind:     gallery.ErrUnavailable,
		Op:       "verify",
		Resource: region,
		Err:      errors.Join(s.Err(), ctx.Err(), io.ErrUnexpectedEOF),
	}
}
