package peer

import (
	"context"
	"net/http"
	"net/url"

	"loggia/api/respond"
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

// ReplicaReads counts the client reads of one replica since the responding node started.
type ReplicaReads struct {
	Disk  gallery.DiskID `json:"disk"`
	Slot  int            `json:"slot"`
	Reads int64          `json:"reads"`
	Bytes int64          `json:"bytes"`
}

// Reads requests a node's read counters for some disks.
func (c *Client) Reads(ctx context.Context, node gallery.NodeID, disks []gallery.DiskID) (out []ReplicaReads, err error) {
	query := url.Values{}
	for _, disk := range disks {
		query.Add("disk", string(disk))
	}
	err = c.json(ctx, http.MethodGet, node, "/peer/v1/reads?"+query.Encode(), &out)
	return out, err
}

func (h *handler) reads(w http.ResponseWriter, r *http.Request) {
	var disks []gallery.DiskID
	for _, disk := range r.URL.Query()["disk"] {
		disks = append(disks, gallery.DiskID(disk))
	}
	respond.JSON(w, http.StatusOK, h.s.Reads(disks))
}
