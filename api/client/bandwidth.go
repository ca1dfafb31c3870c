package client

import (
	"context"
	"net/url"

	"loggia/api/v1"
)

// Limits lists the bandwidth limits.
func (c *Client) Limits(ctx context.Context) (v1.List[v1.Limit], error) {
	return fetch[v1.List[v1.Limit]](ctx, c, "/v1/limits", nil)
}

// PutLimit sets a bandwidth limit. It also applies to running transfers.
func (c *Client) PutLimit(ctx context.Context, r v1.LimitRequest) (v1.Limit, error) {
	return store[v1.Limit](ctx, c, "/v1/limits", r, Precondition{})
}

// RemoveLimit removes the limit that r names. r.Rate is ignored.
func (c *Client) RemoveLimit(ctx context.Context, r v1.LimitRequest) error {
	q := url.Values{}
	for name, value := range map[string]string{"from": r.From, "to": r.To, "fromNode": r.FromNode, "toNode": r.ToNode} {
		if value != "" {
			q.Set(name, value)
		}
	}
	return c.do(ctx, call{method: remove, path: "/v1/limits", query: q})
}

// Distances lists the configured link costs between regions.
func (c *Client) Distances(ctx context.Context) (v1.List[v1.Distance], error) {
	return fetch[v1.List[v1.Distance]](ctx, c, "/v1/distances", nil)
}

// PutDistance sets the link cost between two regions.
func (c *Client) PutDistance(ctx context.Context, r v1.DistanceRequest) (v1.Distance, error) {
	return store[v1.Distance](ctx, c, "/v1/distances", r, Precondition{})
}

// RemoveDistance removes the link cost between two regions.
func (c *Client) RemoveDistance(ctx context.Context, a, b string) error {
	return c.do(ctx, call{method: remove, path: "/v1/distances", query: url.Values{"a": {a}, "b": {b}}})
}

// Pause pauses a version's replication in the given regions, or in all if there are none. Transferred data is kept.
func (c *Client) Pause(ctx context.Context, g, i, v string, regions ...string) (v1.Steered, error) {
	return c.pauseOrResume(ctx, g, i, v, "pause", regions)
}

// Resume resumes a paused replication.
func (c *Client) Resume(ctx context.Context, g, i, v string, regions ...string) (v1.Steered, error) {
	return c.pauseOrResume(ctx, g, i, v, "resume", regions)
}

func (c *Client) pauseOrResume(ctx context.Context, g, i, v, verb string, regions []string) (v1.Steered, error) {
	var out v1.Steered
	return out, c.do(ctx, call{
		method: post,
		path:   escape("v1", "galleries", g, "images", i, "versions", v, verb),
		in:     v1.PauseRequest{Regions: regions},
		out:    &out,
	})
}

// PauseRegion pauses all replication into a region, including that of later versions. Transferred data is kept.
func (c *Client) PauseRegion(ctx context.Context, region string) (v1.Steered, error) {
	var out v1.Steered
	err := c.do(ctx, call{method: post, path: escape("v1", "regions", region, "pause"), out: &out})
	return out, err
}

// ResumeRegion ends the pause of a region. Versions that were paused on their own stay paused.
func (c *Client) ResumeRegion(ctx context.Context, region string) (v1.Steered, error) {
	var out v1.Steered
	err := c.do(ctx, call{method: post, path: escape("v1", "regions", region, "resume"), out: &out})
	return out, err
}
