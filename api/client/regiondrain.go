package client

import (
	"context"

	"loggia/api/v1"
)

// DrainRegion takes the next step of moving all data out of a region. Repeat it until nothing is pending or waiting.
func (c *Client) DrainRegion(ctx context.Context, name, to string) (v1.RegionDrain, error) {
	var out v1.RegionDrain
	err := c.do(ctx, call{method: post, path: escape("v1", "regions", name, "drain"), in: v1.RegionDrainRequest{To: to}, out: &out})
	return out, err
}
