package client

import (
	"context"
	"errors"

	"loggia/api/v1"
	"loggia/gallery"
)

// BootHints lists the boot hints of a version's disks. A server that predates boot hints has none.
func (c *Client) BootHints(ctx context.Context, g, i, v string) (v1.List[v1.BootHint], error) {
	hints, err := fetch[v1.List[v1.BootHint]](ctx, c, versionPath(g, i, v, "boot-hints"), nil)
	if errors.Is(err, ErrOldNode) {
		err = nil
	}
	return hints, err
}

// CheckBootHint reports whether the caller could save a hint with this LUN and root. It changes nothing.
func (c *Client) CheckBootHint(ctx context.Context, g, i, v string, h v1.BootHint) error {
	return c.writeBootHint(ctx, call{method: post, path: versionPath(g, i, v, "boot-hints", "check"), in: h})
}

// SaveBootHint sets the boot hint of one disk. v is a version number.
func (c *Client) SaveBootHint(ctx context.Context, g, i, v string, h v1.BootHint) error {
	return c.writeBootHint(ctx, call{method: post, path: versionPath(g, i, v, "boot-hints"), in: h})
}

// DeleteBootHints removes the boot hints of all disks of a version.
func (c *Client) DeleteBootHints(ctx context.Context, g, i, v string) error {
	return c.writeBootHint(ctx, call{method: remove, path: versionPath(g, i, v, "boot-hints")})
}

func (c *Client) writeBootHint(ctx context.Context, k call) error {
	err := c.do(ctx, k)
	if errors.Is(err, ErrOldNode) { // released callers expect this kind
		return oldNodeError{error: &gallery.Error{Kind: gallery.ErrNotAllowed, Message: "no boot hints"}}
	}
	return err
}
