package peer

import (
	"context"
	"net/http"

	"loggia/gallery"
)

const flushDownloadsPath = "/peer/v1/downloads/flush"

// FlushDownloadsHandler lets members ask this node to commit its download counts, in front of next.
// flush must refuse requests that do not come from a member.
func FlushDownloadsHandler(flush func(*http.Request) error, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != flushDownloadsPath || r.Method != http.MethodPost {
			next.ServeHTTP(w, r)
		} else if err := flush(r); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
}

// FlushDownloads returns nil once a node has committed the downloads that it has served.
func (c *Client) FlushDownloads(ctx context.Context, node gallery.NodeID) error {
	response, err := c.request(ctx, http.MethodPost, node, flushDownloadsPath, nil)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
