package client

import (
	"context"

	"loggia/api/v1"
)

// CreateFeed creates a feed and returns it with its secret.
func (c *Client) CreateFeed(ctx context.Context, r v1.FeedRequest) (out v1.Feed, err error) {
	err = c.do(ctx, call{method: post, path: "/v1/feeds", in: r, out: &out})
	return out, err
}

// Feeds lists the tenant's feeds whose galleries the caller may read or share, without their secrets.
func (c *Client) Feeds(ctx context.Context) (v1.List[v1.Feed], error) {
	return fetch[v1.List[v1.Feed]](ctx, c, "/v1/feeds", nil)
}

// Feed returns a feed, with its secret if the caller may share the gallery.
func (c *Client) Feed(ctx context.Context, name string) (v1.Feed, error) {
	return fetch[v1.Feed](ctx, c, escape("v1", "feeds", name), nil)
}

// RotateFeed replaces a feed's secret and stops the downloads that use the old one.
func (c *Client) RotateFeed(ctx context.Context, name string) (out v1.Feed, err error) {
	err = c.do(ctx, call{method: post, path: escape("v1", "feeds", name, "rotate"), out: &out})
	return out, err
}

// DeleteFeed deletes a feed and stops its downloads.
func (c *Client) DeleteFeed(ctx context.Context, name string) error {
	return c.do(ctx, call{method: remove, path: escape("v1", "feeds", name)})
}

// CreateDownloadURL creates a URL on the node that responds. v may be "latest".
func (c *Client) CreateDownloadURL(ctx context.Context, g, i, v string, r v1.DownloadURLRequest) (v1.DownloadURL, error) {
	var out v1.DownloadURL
	err := c.do(ctx, call{method: post, path: versionPath(g, i, v, "urls"), in: r, out: &out})
	return out, err
}

// DownloadURLs lists the unexpired URLs of a version: the caller's own, or all if it may write the version.
func (c *Client) DownloadURLs(ctx context.Context, g, i, v string) (v1.List[v1.DownloadURL], error) {
	return fetch[v1.List[v1.DownloadURL]](ctx, c, versionPath(g, i, v, "urls"), nil)
}

// RevokeDownloadURL revokes one URL.
func (c *Client) RevokeDownloadURL(ctx context.Context, g, i, v, id string) error {
	return c.do(ctx, call{method: remove, path: versionPath(g, i, v, "urls", id)})
}

// RevokeDownloadURLs revokes all URLs that DownloadURLs lists.
func (c *Client) RevokeDownloadURLs(ctx context.Context, g, i, v string) error {
	return c.do(ctx, call{method: remove, path: versionPath(g, i, v, "urls")})
}
