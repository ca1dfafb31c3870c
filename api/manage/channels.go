package manage

import (
	"context"
	"net/http"

	"loggia/api/authz"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// ChannelService is what the channel and revocation routes need.
type ChannelService interface {
	Channels(context.Context, gallery.ImageRef) ([]v1.Channel, error)
	Channel(context.Context, resource.ChannelRef) (v1.Channel, error)
	ChannelHistory(ctx context.Context, ref resource.ChannelRef, rollouts bool) ([]gallery.ChannelMove, error)
	SetChannel(context.Context, resource.ChannelRef, resource.Write, v1.ChannelRequest) (v1.Channel, error)
	RollbackChannel(context.Context, resource.ChannelRef, resource.Write, v1.ChannelRollback) (v1.Channel, error)
	DeleteChannel(context.Context, resource.ChannelRef, resource.Write) error
	RevokeVersion(ctx context.Context, ref gallery.VersionRef, reason string) (resource.Version, error)
	UndoRevocation(context.Context, gallery.VersionRef) (resource.Version, error)
	RemovalImpact(context.Context, gallery.VersionRef) ([]gallery.Alias, error)
	Fallbacks(context.Context, gallery.VersionRef) ([]v1.Fallback, error)
}

func channelRef(r *http.Request) (ref resource.ChannelRef, err error) {
	if ref.Image, err = imageRef(r); err == nil {
		ref.Name, err = gallery.ParseChannelName(r.PathValue("channel"))
	}
	return ref, err
}

// ListChannels serves GET .../{i}/channels.
func (h *Handler) ListChannels(r *http.Request) (v1.List[v1.Channel], error) {
	if ref, q, shared := sharedRequest(r); shared {
		all, err := h.s.Sharing.SharedChannels(r.Context(), ref, q)
		return list(all), err
	}
	ref, err := imageRef(r)
	if err != nil {
		return v1.List[v1.Channel]{}, err
	}
	var all []v1.Channel
	image, err := h.s.Galleries.Image(r.Context(), ref)
	if err == nil {
		all, err = h.s.Galleries.Channels(r.Context(), ref)
	}
	all, err = authz.Readable(r.Context(), all, err, func(c v1.Channel) string {
		return gallery.ChannelScope(image.Scope(), gallery.ChannelName(c.Name))
	})
	return list(all), err
}

// GetChannel serves GET .../channels/{channel}.
func (h *Handler) GetChannel(r *http.Request) (v1.Channel, error) {
	return get(r, channelRef, h.s.Galleries.Channel, func(c v1.Channel) v1.Channel { return c })
}

// GetChannelHistory serves GET .../channels/{channel}/history.
func (h *Handler) GetChannelHistory(r *http.Request) (v1.List[v1.ChannelMove], error) {
	history := func(ctx context.Context, ref resource.ChannelRef) ([]gallery.ChannelMove, error) {
		return h.s.Galleries.ChannelHistory(ctx, ref, r.URL.Query().Get("rollouts") == "true")
	}
	return get(r, channelRef, history, func(moves []gallery.ChannelMove) v1.List[v1.ChannelMove] {
		return list(each(moves, func(m gallery.ChannelMove) v1.ChannelMove {
			return v1.ChannelMove{
				Action:  string(m.Action),
				Version: m.Version.String(),
				Regions: regionStrings(m.Regions),
				Time:    m.Time,
				By:      m.By,
				ByName:  m.ByName,
				Reason:  m.Reason,
				Cause:   string(m.Cause),
			}
		}))
	})
}

// PutChannel serves PUT .../channels/{channel}.
func (h *Handler) PutChannel(r *http.Request, in v1.ChannelRequest) (out v1.Channel, err error) {
	ref, write, err := parseWrite(r, channelRef)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.SetChannel(r.Context(), ref, write, in)
}

// RollbackChannel serves POST .../channels/{channel}/rollback.
func (h *Handler) RollbackChannel(r *http.Request, in v1.ChannelRollback) (out v1.Channel, err error) {
	ref, write, err := parseWrite(r, channelRef)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.RollbackChannel(r.Context(), ref, write, in)
}

// DeleteChannel serves DELETE .../channels/{channel}.
func (h *Handler) DeleteChannel(r *http.Request) error {
	return remove(r, channelRef, h.s.Galleries.DeleteChannel)
}

// RevokeVersion serves PUT .../{v}/revocation.
func (h *Handler) RevokeVersion(r *http.Request, in v1.Revocation) (v1.Version, error) {
	return get(r, versionRef, func(ctx context.Context, ref gallery.VersionRef) (resource.Version, error) {
		return h.s.Galleries.RevokeVersion(ctx, ref, in.Reason)
	}, func(v resource.Version) v1.Version {
		out := toVersion(v)
		out.Hosts = v.Holders
		for _, channel := range v.AbortedRollouts {
			out.Warnings = append(out.Warnings, v1.Warning{Regions: []string{}, Message: "this aborted the rollout on " + channel})
		}
		for _, text := range v.FallbackWarnings {
			out.Warnings = append(out.Warnings, v1.Warning{Regions: []string{}, Message: text})
		}
		return out
	})
}

// UndoRevocation serves DELETE .../{v}/revocation.
func (h *Handler) UndoRevocation(r *http.Request) (v1.Version, error) {
	return get(r, versionRef, h.s.Galleries.UndoRevocation, toVersion)
}

// GetRemovalImpact serves GET .../{v}/impact.
func (h *Handler) GetRemovalImpact(r *http.Request) (v1.List[v1.Warning], error) {
	return get(r, versionRef, h.s.Galleries.RemovalImpact, func(lost []gallery.Alias) v1.List[v1.Warning] {
		return list(resource.Warnings(lost))
	})
}

// ListFallbacks serves GET .../{v}/fallbacks.
func (h *Handler) ListFallbacks(r *http.Request) (v1.List[v1.Fallback], error) {
	return get(r, versionRef, h.s.Galleries.Fallbacks, list)
}

func regionStrings(regions []gallery.RegionName) []string {
	return each(regions, func(r gallery.RegionName) string { return string(r) })
}

func toAliases(aliases []gallery.Alias) (latestIn []string, channels []v1.VersionChannel) {
	for _, a := range aliases {
		if a.Selector.Channel == "" {
			latestIn = regionStrings(a.Regions)
		} else {
			channels = append(channels, v1.VersionChannel{Name: string(a.Selector.Channel), Regions: regionStrings(a.Regions)})
		}
	}
	return latestIn, channels
}
