package client

import (
	"context"
	"io"
	"net/http"
)

// MarkUsed tells the cluster that the disk is still being read, for example from a cache. That updates the version's
// last download, but not its count.
func (d *Disk) MarkUsed(ctx context.Context) error {
	noChunks, err := encodeWanted(nil)
	if err != nil {
		return err
	}
	return d.retry(ctx, func(node int64) error {
		body, err := d.c.stream(ctx, node, call{method: http.MethodPost, path: d.path + "/frames", body: noChunks})
		if err != nil {
			return err
		}
		defer body.Close()
		_, err = io.Copy(io.Discard, body)
		return err
	})
}
