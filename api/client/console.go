package client

import (
	"context"

	"loggia/api/v1"
)

// ConsoleLink creates a one-time login link for the web console.
func (c *Client) ConsoleLink(ctx context.Context) (v1.ConsoleLink, error) {
	var out v1.ConsoleLink
	err := c.do(ctx, call{method: post, path: "/ui/auth/links", header: map[string]string{"Loggia-Console": "1"}, out: &out})
	return out, err
}
