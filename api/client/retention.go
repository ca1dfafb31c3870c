package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"

	"loggia/api/v1"
)

func retentionPath(g, i string) string { return escape("v1", "galleries", g, "images", i, "retention") }

// Retention returns a definition's retention policy and what it would do now.
func (c *Client) Retention(ctx context.Context, g, i string) (v1.Retention, error) {
	return fetch[v1.Retention](ctx, c, retentionPath(g, i), nil)
}

// PreviewRetention says what a policy would do, without storing it.
func (c *Client) PreviewRetention(ctx context.Context, g, i string, p v1.RetentionPolicy) (out v1.Retention, err error) {
	err = c.do(ctx, call{method: post, path: retentionPath(g, i) + "/preview", in: p, out: &out})
	return out, err
}

// VersionNeeds says for each version of a definition, highest first, whether a region should get it.
func (c *Client) VersionNeeds(ctx context.Context, g, i, region string) (v1.List[v1.VersionNeed], error) {
	return fetch[v1.List[v1.VersionNeed]](ctx, c, retentionPath(g, i)+"/needs", url.Values{"region": {region}})
}

// PutRetention replaces a definition's retention policy.
func (c *Client) PutRetention(ctx context.Context, g, i string, p v1.RetentionPolicy) (v1.Retention, error) {
	return c.PutRetentionIf(ctx, g, i, p, Precondition{})
}

// PutRetentionIf is PutRetention with a condition on the definition's etag.
func (c *Client) PutRetentionIf(ctx context.Context, g, i string, p v1.RetentionPolicy, when Precondition) (v1.Retention, error) {
	return store[v1.Retention](ctx, c, retentionPath(g, i), p, when)
}

// RemoveRetention removes a definition's retention policy.
func (c *Client) RemoveRetention(ctx context.Context, g, i string) error {
	return c.do(ctx, call{method: remove, path: retentionPath(g, i)})
}

// HoldExpiry stops retention and all other deletions by age. An existing hold keeps its reason.
func (c *Client) HoldExpiry(ctx context.Context, reason string) error {
	return c.do(ctx, call{method: post, path: "/v1/expiry/hold", in: v1.HoldExpiryRequest{Reason: reason}})
}

// DueExpiry returns what retention and expiry would remove now if expiry were not held.
func (c *Client) DueExpiry(ctx context.Context) (v1.DueExpiry, error) {
	return fetch[v1.DueExpiry](ctx, c, "/v1/expiry/due", nil)
}

// ResumeExpiry releases the hold and sets cluster time to the leader's clock, which must agree with now.
func (c *Client) ResumeExpiry(ctx context.Context, now time.Time) error {
	return c.do(ctx, call{method: post, path: "/v1/expiry/resume", in: v1.ResumeExpiryRequest{Now: now}})
}

func deletedVersionsPath(g, i string, rest ...string) string {
	return escape(append([]string{"v1", "galleries", g, "images", i, "deleted-versions"}, rest...)...)
}

// DeletedVersions lists the soft-deleted versions of a definition.
func (c *Client) DeletedVersions(ctx context.Context, g, i string) (v1.List[v1.DeletedVersion], error) {
	return fetch[v1.List[v1.DeletedVersion]](ctx, c, deletedVersionsPath(g, i), nil)
}

// RestoreVersion restores a soft-deleted version.
func (c *Client) RestoreVersion(ctx context.Context, g, i, v string) (v1.Version, error) {
	var out v1.Version
	err := c.do(ctx, call{method: http.MethodPost, path: deletedVersionsPath(g, i, v, "restore"), out: &out})
	return out, err
}

// PurgeVersion permanently deletes a soft-deleted version.
func (c *Client) PurgeVersion(ctx context.Context, g, i, v string) error {
	return c.do(ctx, call{method: http.MethodDelete, path: deletedVersionsPath(g, i, v)})
}

// MarkUsed tells the cluster that the disk is still being read, for example from a cache. That updates the version's
// last download, but not its count. From cluster version 20 on, retention spares the version for the next hour.
func (d *Disk) MarkUsed(ctx context.Context) error {
	noChunks, err := encodeWanted(nil)
	if err != nil {
		return err
	}
	return d.retry(ctx, func(node int64) error {
		body, err := d.c.stream(ctx, node, call{method: http.MethodPost, path: d.path + "/frames", body: noChunks})
		if err != nil {
			return err
		}
		defer body.Close()
		_, err = io.Copy(io.Discard, body)
		return err
	})
}
