package peer

import (
	"context"
	"net/http"
	"net/url"

	"loggia/api/respond"
	"loggia/gallery"
)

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
