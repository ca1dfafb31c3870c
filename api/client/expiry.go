package client

import (
	"context"
	"time"

	"loggia/api/v1"
)

// HoldExpiry stops retention and all other deletions by age. An existing hold keeps its reason.
func (c *Client) HoldExpiry(ctx context.Context, reason string) error {
	return c.do(ctx, call{method: post, path: "/v1/expiry/hold", in: v1.HoldExpiryRequest{Reason: reason}})
}

// ResumeExpiry releases the hold and sets cluster time to the leader's clock, which must agree with now.
func (c *Client) ResumeExpiry(ctx context.Context, now time.Time) error {
	return c.do(ctx, call{method: post, path: "/v1/expiry/resume", in: v1.ResumeExpiryRequest{Now: now}})
}
