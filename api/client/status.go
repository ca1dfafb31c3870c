package client

import (
	"context"

	"loggia/api/v1"
)

// QueryStatus is Status with filters and paging. Nodes of earlier releases ignore the query and send no Summary.
func (c *Client) QueryStatus(ctx context.Context, q v1.StatusQuery) (v1.Status, error) {
	return fetch[v1.Status](ctx, c, "/v1/status", q.Values())
}
