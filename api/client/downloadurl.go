package client

import (
	"context"

	"loggia/api/v1"
)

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
