package client

import (
	"context"

	"loggia/api/v1"
)

// PlanVersion returns the regions and the encryption set that a new version gets. It changes nothing.
func (c *Client) PlanVersion(ctx context.Context, g, i, v string, r v1.VersionPlanRequest) (out v1.VersionPlan, err error) {
	err = c.do(ctx, call{method: post, path: versionPath(g, i, v, "plan"), in: r, out: &out})
	return out, err
}
