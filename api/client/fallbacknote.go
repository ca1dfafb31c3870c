package client

import (
	"context"
	"encoding/json"
	"time"

	"loggia/api/v1"
)

// regionLookupTimeout is how long a download may be delayed to name the region that serves it.
const regionLookupTimeout = 2 * time.Second

// noteFallback tells the user once that a node of another region serves the disk, because that uses the WAN. The regions
// of Options.Addresses may be unknown, and then any address but the first counts.
func (d *Disk) noteFallback(ctx context.Context, node int64) {
	c := d.c
	base := c.base(node)
	list := c.addresses.Load()
	position := list.index(base)
	laterAddress := position > 0 && position < c.given && !list.isHome(base)
	if !laterAddress && !c.isRemote(node) {
		return
	}
	if c.retrier.notifier == nil || d.uncounted || d.fellBack.Swap(true) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, regionLookupTimeout)
	defer cancel()
	var me v1.Identity
	where := base.String()
	k := call{method: get, path: "/v1/acl/me", out: &me}
	if resp, _, err := c.try(ctx, base, k); err == nil && c.checkResponse(ctx, base, k, resp) == nil {
		_ = json.NewDecoder(resp.Body).Decode(&me) // the body is in memory
	}
	if me.Region != "" {
		where += " in region " + me.Region
	}
	c.retrier.notifier.Notef("note: %s cannot serve the disk; falling back to %s", list.urls[0], where)
}
