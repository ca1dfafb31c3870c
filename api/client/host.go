package client

import (
	"context"
	"net/url"
	"strconv"
	"time"

	"loggia/api/v1"
	"loggia/internal/paging"
)

func hostPath(name string) string { return escape("v1", "hosts", name) }

func hostQuery(q v1.HostQuery) url.Values {
	values := url.Values{}
	for name, value := range map[string]string{"image": q.Image, "state": q.State, "search": q.Search, "after": q.After} {
		if value != "" {
			values.Set(name, value)
		}
	}
	for key, value := range q.Labels {
		values.Add("label", key+"="+value)
	}
	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	return values
}

// AddHost creates a host, and returns it with its credential.
func (c *Client) AddHost(ctx context.Context, r v1.HostRequest) (v1.Host, error) {
	var out v1.Host
	err := c.do(ctx, call{method: post, path: "/v1/hosts", in: r, out: &out})
	return out, err
}

// Hosts returns a page of the subscription's hosts. It fails if the page does not lead past q.After.
func (c *Client) Hosts(ctx context.Context, q v1.HostQuery) (v1.HostList, error) {
	page, err := fetch[v1.HostList](ctx, c, "/v1/hosts", hostQuery(q))
	if err == nil && page.Next != "" && page.Next <= q.After {
		return v1.HostList{}, paging.ErrRepeated
	}
	return page, err
}

// Host returns one host.
func (c *Client) Host(ctx context.Context, name string) (v1.Host, error) {
	return fetch[v1.Host](ctx, c, hostPath(name), nil)
}

// PatchHost changes a host's scope, labels or addresses, or replaces its credential.
func (c *Client) PatchHost(ctx context.Context, name string, r v1.HostPatch, p Precondition) (v1.Host, error) {
	var out v1.Host
	err := c.do(ctx, call{method: patch, path: hostPath(name), in: r, out: &out, header: p.header()})
	return out, err
}

// DeleteHost deletes a host and its credential. The host keeps its images.
func (c *Client) DeleteHost(ctx context.Context, name string, p Precondition) error {
	return c.do(ctx, call{method: remove, path: hostPath(name), header: p.header()})
}

// Rollouts returns the rollout progress of each name that hosts follow. Only the query's Image and Labels apply. It is
// a strong read, because a node that has not seen a channel move yet would report the previous rollout as complete.
func (c *Client) Rollouts(ctx context.Context, q v1.HostQuery) (v1.List[v1.Rollout], error) {
	values := hostQuery(v1.HostQuery{Image: q.Image, Labels: q.Labels})
	values.Set("consistency", "strong")
	return fetch[v1.List[v1.Rollout]](ctx, c, "/v1/rollouts", values)
}

// StrandedHosts lists the hosts of all subscriptions that would or might lose their connection to the cluster after the
// change that q describes: a step of a CA rotation, or the removal of a node or region.
func (c *Client) StrandedHosts(ctx context.Context, q v1.StrandedQuery) (v1.StrandedHosts, error) {
	return fetch[v1.StrandedHosts](ctx, c, "/v1/stranded-hosts",
		url.Values{"ca": {q.CA}, "node": {q.Node}, "region": {q.Region}, "consistency": {"strong"}})
}

// ImageHolders counts the hosts that hold any version of an image.
func (c *Client) ImageHolders(ctx context.Context, g, i string) (v1.Holders, error) {
	return fetch[v1.Holders](ctx, c, escape("v1", "galleries", g, "images", i, "hosts"), nil)
}

// VersionHolders counts the hosts that hold a version.
func (c *Client) VersionHolders(ctx context.Context, g, i, v string) (v1.Holders, error) {
	return fetch[v1.Holders](ctx, c, versionPath(g, i, v, "hosts"), nil)
}

// SyncAgent sends the report of the host whose credential the client uses. The node may hold the request until
// something changes for that host. After a response from a node without a leader, the client switches to its next
// address.
func (c *Client) SyncAgent(ctx context.Context, r v1.AgentSync) (v1.AgentSyncResult, error) {
	var out v1.AgentSyncResult
	held := time.Duration(max(r.WaitSeconds, 0)) * time.Second
	err := c.once(ctx, call{method: post, path: "/v1/agent/sync", in: r, out: &out, held: held})
	if out.NoLeader {
		c.Next()
	}
	return out, err
}
