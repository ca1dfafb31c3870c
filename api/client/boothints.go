package client

import (
	"context"

	"loggia/api/v1"
)

// BootHints lists the boot hints of a version's disks.
func (c *Client) BootHints(ctx context.Context, g, i, v string) (v1.List[v1.BootHint], error) {
	return fetch[v1.List[v1.BootHint]](ctx, c, versionPath(g, i, v, "boot-hints"), nil)
}

// CheckBootHint reports whether the caller could save a hint with this LUN and root. It changes nothing.
func (c *Client) CheckBootHint(ctx context.Context, g, i, v string, h v1.BootHint) error {
	return c.do(ctx, call{method: post, path: versionPath(g, i, v, "boot-hints", "check"), in: h})
}

// SaveBootHint sets the boot hint of one disk. v is a version number.
func (c *Client) SaveBootHint(ctx context.Context, g, i, v string, h v1.BootHint) error {
	return c.do(ctx, call{method: post, path: versionPath(g, i, v, "boot-hints"), in: h})
}

// DeleteBootHints removes the boot hints of all disks of a version.
func (c *Client) DeleteBootHints(ctx context.Context, g, i, v string) error {
	return c.do(ctx, call{method: remove, path: versionPath(g, i, v, "boot-hints")})
}
