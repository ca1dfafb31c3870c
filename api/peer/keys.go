package peer

import (
	"context"
	"net/http"
	"time"

	"loggia/gallery"
)

// InstalledKeys says which of the cluster's keys a node has stored and put to use.
type InstalledKeys struct {
	Generation         uint64    `json:"generation"` // of the cluster; a recovery can reuse a serial
	Serial             uint64    `json:"serial"`     // of gallery.ClusterKeys
	CertificateExpires time.Time `json:"certificateExpires"`
}

// InstalledKeys asks a node which keys it uses.
func (c *Client) InstalledKeys(ctx context.Context, node gallery.NodeID) (InstalledKeys, error) {
	var keys InstalledKeys
	err := c.json(ctx, http.MethodGet, node, "/peer/v1/keys", &keys)
	return keys, err
}
