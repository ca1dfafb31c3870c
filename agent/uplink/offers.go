package uplink

import (
	"context"
	"slices"
	"strings"
	"time"

	"loggia/agent/follow"
	"loggia/api/v1"
)

// An offer may start an update for offerLifetime after a leader has confirmed it. That a host needs no update holds
// for as long as its polls return.
const (
	offerLifetime = time.Second
	pollLifetime  = time.Minute
)

// response is a result with its request. It is never modified.
type response struct {
	v1.AgentSyncResult
	request             v1.AgentSync
	received, confirmed time.Time
}

// remember stores a response. Offers stay valid while the cursor is the same.
func (u *Uplink) remember(request v1.AgentSync, result v1.AgentSyncResult) response {
	u.mu.Lock()
	defer u.mu.Unlock()
	r := response{result, request, time.Now(), time.Now()}
	if result.Cursor == request.Cursor && result.Cursor == u.last.Cursor && !result.NoLeader {
		r.Offers = u.last.Offers
		r.confirmed = u.last.confirmed
	}
	u.last = r
	return r
}

func (u *Uplink) lastResponse() response {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.last
}

// Offer returns what a name resolves to, or nil if the caller must look it up. current is the release that the host
// uses. The offer is never from an older state than the client has seen (M9).
func (u *Uplink) Offer(ctx context.Context, name follow.Name, current follow.Release) *follow.Offer {
	last := u.lastResponse()
	if offer := last.offer(name); offer != nil && last.Position.Includes(u.client.Position()) {
		unchanged := follow.ReleaseOf(offer.Version).Same(current) && time.Since(last.received) < pollLifetime
		if unchanged || time.Since(last.confirmed) < offerLifetime {
			return offer
		}
	}
	return u.FreshOffer(ctx, name)
}

// FreshOffer is Offer with a request of its own, so that it reflects every change before the call.
func (u *Uplink) FreshOffer(ctx context.Context, name follow.Name) *follow.Offer {
	if u.lastResponse().offer(name) == nil { // the node would probably make none now either
		return nil
	}
	request, _ := u.host.Report()
	got, _ := u.roundTrip(ctx, request) // after an error, the lookup finds out more
	return got.offer(name)
}

// Revoked sends the report at once, and returns its revoked versions. It returns none if that fails.
func (u *Uplink) Revoked(ctx context.Context) []v1.RevokedVersion {
	request, _ := u.host.Report()
	got, _ := u.roundTrip(ctx, request)
	return got.Revoked
}

func (r response) offer(name follow.Name) *follow.Offer {
	text := name.Gallery + "/" + name.Image + "/" + name.Version
	i := slices.IndexFunc(r.Offers, func(o v1.Offer) bool {
		return o.Follow == text && (name.Region == "" || name.Region == r.request.Report.Region || strings.EqualFold(name.Region, o.Region))
	})
	if i < 0 {
		return nil
	}
	checked := slices.Clone(r.request.Unlisted)
	for _, image := range r.request.Report.Images {
		for _, held := range image.Versions {
			checked = append(checked, v1.RevokedVersion{Follow: image.Follow, Version: held.Version, Root: held.Root})
		}
	}
	return &follow.Offer{Offer: r.Offers[i], Checked: checked, Revoked: r.Revoked}
}
