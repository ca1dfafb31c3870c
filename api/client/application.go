package client

import (
	"context"

	"loggia/api/v1"
)

// AppActions returns the OS type and custom actions of an application version. app starts with "@".
func (c *Client) AppActions(ctx context.Context, g, app, v string) (v1.AppActions, error) {
	return fetch[v1.AppActions](ctx, c, versionPath(g, app, v, "actions"), nil)
}
