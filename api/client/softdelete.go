package client

import (
	"context"
	"net/http"

	"loggia/api/v1"
)

func deletedVersionsPath(g, i string, rest ...string) string {
	return escape(append([]string{"v1", "galleries", g, "images", i, "deleted-versions"}, rest...)...)
}

// DeletedVersions lists the soft-deleted versions of a definition.
func (c *Client) DeletedVersions(ctx context.Context, g, i string) (v1.List[v1.DeletedVersion], error) {
	return fetch[v1.List[v1.DeletedVersion]](ctx, c, deletedVersionsPath(g, i), nil)
}

// RestoreVersion restores a soft-deleted version.
func (c *Client) RestoreVersion(ctx context.Context, g, i, v string) (v1.Version, error) {
	var out v1.Version
	err := c.do(ctx, call{method: http.MethodPost, path: deletedVersionsPath(g, i, v, "restore"), out: &out})
	return out, err
}

// PurgeVersion permanently deletes a soft-deleted version.
func (c *Client) PurgeVersion(ctx context.Context, g, i, v string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: deletedVersionsPath(g, i, v)})
}
