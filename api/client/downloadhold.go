package client

import "context"

// ResumeDownloads lets hosts download again after a recovery or restore with --hold-downloads.
func (c *Client) ResumeDownloads(ctx context.Context) error {
	return c.do(ctx, call{method: post, path: "/v1/downloads/resume"})
}
