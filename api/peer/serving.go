package peer

import (
	"context"
	"net/http"

	"loggia/api/respond"
	"loggia/gallery"
)

const servingPath = "/peer/v1/serving"

// Serving has the settings of a node that limit how many readers it serves.
type Serving struct {
	CacheBytes int64             `json:"cacheBytes"`       // of the larger tier of its read cache
	Direct     []gallery.StoreID `json:"direct,omitempty"` // the stores that it lets clients read directly
}

// ServingSource describes the local node.
type ServingSource interface{ Serving() Serving }

// Serving requests a node's settings.
func (c *Client) Serving(ctx context.Context, node gallery.NodeID) (out Serving, err error) {
	err = c.json(ctx, http.MethodGet, node, servingPath, &out)
	return out, err
}

// ServingHandler serves Client.Serving and passes other requests to next.
func ServingHandler(s ServingSource, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != servingPath || r.Method != http.MethodGet {
			next.ServeHTTP(w, r)
			return
		}
		respond.JSON(w, http.StatusOK, s.Serving())
	})
}
