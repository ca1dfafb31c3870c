package client

import (
	"context"
	"io"
	"net/url"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/internal/ranged"
)

// failoverTimeout is how long a direct read waits for data from a store if another store also holds a replica.
const failoverTimeout = time.Second

// VersionReads is VersionStatus with the reads of each replica and the number of zones in each region.
func (c *Client) VersionReads(ctx context.Context, g, i, v string) (v1.VersionStatus, error) {
	return fetch[v1.VersionStatus](ctx, c, versionPath(g, i, v, "status"), url.Values{"reads": {"true"}})
}

// hints returns the headers that help the node choose a replica.
func (d *Disk) hints() map[string]string {
	header := map[string]string{}
	if d.c.zone != "" {
		header[v1.ZoneHeader] = d.c.zone
	}
	var avoid []string
	for store, failed := range d.failedStores.Range {
		if time.Since(failed.(time.Time)) < directCooldown {
			avoid = append(avoid, url.QueryEscape(store.(string)))
		}
	}
	if len(avoid) > 0 {
		header[v1.AvoidStoresHeader] = strings.Join(avoid, ",")
	}
	return header
}

// openRange opens a presigned URL. With failover, the request and each Read time out after failoverTimeout.
func openRange(ctx context.Context, store *ranged.Client, r v1.LinkRange, failover bool) (io.ReadCloser, error) {
	if !failover {
		return store.Get(ctx, r.Path, r.Offset, r.Length)
	}
	return store.GetWithin(ctx, failoverTimeout, r.Path, r.Offset, r.Length)
}
