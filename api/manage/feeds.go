package manage

import (
	"context"
	"net/http"
	"strings"

	"loggia/api/feed"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// FeedService is what the feed routes need. It checks the caller's rights on the feed's gallery.
type FeedService interface {
	CreateFeed(ctx context.Context, row gallery.Feed, anonymous bool) (resource.Feed, error)
	Feeds(ctx context.Context) ([]resource.Feed, error)
	Feed(ctx context.Context, name string) (resource.Feed, error)
	RotateFeed(ctx context.Context, name string) (resource.Feed, error)
	DeleteFeed(ctx context.Context, name string) error
}

func (h *Handler) CreateFeed(r *http.Request, in v1.FeedRequest) (v1.Feed, error) {
	row := gallery.Feed{
		Name:    in.Name,
		Gallery: resource.ScopeOf(r.Context()).Gallery(in.Gallery),
		Gzip:    in.Gzip,
		Images:  each(in.Images, func(name string) gallery.ImageName { return gallery.ImageName(name) }),
	}
	created, err := h.s.Feeds.CreateFeed(r.Context(), row, in.Anonymous)
	return h.showFeed(r, created), err
}

func (h *Handler) ListFeeds(r *http.Request) (v1.List[v1.Feed], error) {
	all, err := h.s.Feeds.Feeds(r.Context())
	return list(each(all, func(f resource.Feed) v1.Feed { return h.showFeed(r, f) })), err
}

func (h *Handler) GetFeed(r *http.Request) (v1.Feed, error) {
	found, err := h.s.Feeds.Feed(r.Context(), r.PathValue("feed"))
	return h.showFeed(r, found), err
}

// RotateFeed serves POST /v1/feeds/{feed}/rotate.
func (h *Handler) RotateFeed(r *http.Request) (v1.Feed, error) {
	rotated, err := h.s.Feeds.RotateFeed(r.Context(), r.PathValue("feed"))
	return h.showFeed(r, rotated), err
}

func (h *Handler) DeleteFeed(r *http.Request) error {
	return h.s.Feeds.DeleteFeed(r.Context(), r.PathValue("feed"))
}

func (h *Handler) showFeed(r *http.Request, f resource.Feed) v1.Feed {
	base := h.o.Origin.Base(r)
	out := v1.Feed{
		FeedRequest: v1.FeedRequest{
			Name:      f.Name,
			Gallery:   f.Gallery.String(),
			Anonymous: f.Anonymous(),
			Gzip:      f.Gzip,
			Images:    each(f.Images, func(name gallery.ImageName) string { return string(name) }),
		},
		Subscription:    string(f.Gallery.Subscription),
		FilesURL:        base + feed.FilesPath + f.Address,
		Registry:        strings.TrimPrefix(base, "https://") + "/" + f.Address,
		Secret:          f.Secret,
		Versions:        f.Versions,
		PendingVersions: f.Pending,
		Failure:         f.Failure,
		Created:         f.Created,
		CreatedBy:       f.CreatedBy,
		Rotated:         f.Rotated,
	}
	if f.Anonymous() || f.Secret != "" {
		out.SimplestreamsURL = strings.TrimSuffix(base+feed.SimplestreamsPath+f.Address+"/"+f.SimplestreamsSecret, "/")
	}
	return out
}
