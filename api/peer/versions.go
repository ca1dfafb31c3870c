package peer

import (
	"context"
	"net/http"

	"loggia/gallery"
)

const versionsPath = "/peer/v1/understands"

// Versions are the cluster versions at which a node serves.
type Versions struct {
	Newest uint32 `json:"n"`               // its binary's, or its hold
	Floor  uint32 `json:"floor,omitempty"` // 0 from a release without a floor
}

// Versions asks a node for its cluster versions. Every release responds.
func (c *Client) Versions(ctx context.Context, node gallery.NodeID) (Versions, error) {
	var v Versions
	err := c.json(ctx, http.MethodGet, node, versionsPath, &v)
	return v, err
}
