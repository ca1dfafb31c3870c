package client

import (
	"context"

	"loggia/api/v1"
)

func mirrorPath(g, i string) string { return escape("v1", "galleries", g, "images", i, "mirror") }

// Mirrors lists the mirrors of the subscription that the caller may read.
func (c *Client) Mirrors(ctx context.Context) (v1.List[v1.Mirror], error) {
	return fetch[v1.List[v1.Mirror]](ctx, c, "/v1/mirrors", nil)
}

// Mirror returns the mirror of an image.
func (c *Client) Mirror(ctx context.Context, g, i string) (v1.Mirror, error) {
	return fetch[v1.Mirror](ctx, c, mirrorPath(g, i), nil)
}

// PutMirror creates or replaces the mirror of an image. It then runs with the caller's rights.
func (c *Client) PutMirror(ctx context.Context, g, i string, s v1.MirrorSettings) (v1.Mirror, error) {
	return store[v1.Mirror](ctx, c, mirrorPath(g, i), s, Precondition{})
}

// PreviewMirror returns the file that a mirror with these settings would import. It changes nothing, and the image need
// not exist.
func (c *Client) PreviewMirror(ctx context.Context, g, i string, s v1.MirrorSettings) (out v1.MirrorPreview, err error) {
	err = c.do(ctx, call{method: post, path: mirrorPath(g, i) + "/preview", in: s, out: &out})
	return out, err
}

// SyncMirror requests a check of the checksum list, without waiting for it.
func (c *Client) SyncMirror(ctx context.Context, g, i string) (out v1.Mirror, err error) {
	err = c.do(ctx, call{method: post, path: mirrorPath(g, i) + "/sync", out: &out})
	return out, err
}

// DeleteMirror removes the mirror of an image and keeps its versions.
func (c *Client) DeleteMirror(ctx context.Context, g, i string) error {
	return c.do(ctx, call{method: remove, path: mirrorPath(g, i)})
}
