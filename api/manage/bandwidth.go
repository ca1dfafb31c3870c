package manage

import (
	"context"
	"net/http"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// BandwidthService is what the routes of bandwidth limits and link costs need.
type BandwidthService interface {
	Limits(context.Context) ([]gallery.Limit, error)
	PutLimit(context.Context, gallery.Limit, resource.Condition) (gallery.Limit, error)
	RemoveLimit(context.Context, gallery.LimitKey) error
	Distances(context.Context) ([]gallery.Distance, error)
	PutDistance(context.Context, gallery.Distance) (gallery.Distance, error)
	RemoveDistance(context.Context, gallery.RegionPair) error
}

func (h *Handler) ListLimits(r *http.Request) (v1.List[v1.Limit], error) {
	all, err := h.s.Cluster.Limits(r.Context())
	return list(each(all, ShowLimit)), err
}

func (h *Handler) PutLimit(r *http.Request, in v1.LimitRequest) (v1.Limit, error) {
	rate, err := gallery.ParseRate(in.Rate)
	if err != nil {
		return v1.Limit{}, err
	}
	limit := gallery.Limit{Key: limitKey(in.From, in.To, in.FromNode, in.ToNode), Rate: rate}
	row, err := h.s.Cluster.PutLimit(r.Context(), limit, onlyNew(r))
	return ShowLimit(row), err
}

func (h *Handler) DeleteLimit(r *http.Request) error {
	q := r.URL.Query()
	return h.s.Cluster.RemoveLimit(r.Context(), limitKey(q.Get("from"), q.Get("to"), q.Get("fromNode"), q.Get("toNode")))
}

func (h *Handler) ListDistances(r *http.Request) (v1.List[v1.Distance], error) {
	all, err := h.s.Cluster.Distances(r.Context())
	return list(each(all, ShowDistance)), err
}

func (h *Handler) PutDistance(r *http.Request, in v1.DistanceRequest) (v1.Distance, error) {
	row, err := h.s.Cluster.PutDistance(r.Context(), gallery.Distance{Pair: regionPair(in.A, in.B), Distance: in.Distance})
	return ShowDistance(row), err
}

func (h *Handler) DeleteDistance(r *http.Request) error {
	q := r.URL.Query()
	return h.s.Cluster.RemoveDistance(r.Context(), regionPair(q.Get("a"), q.Get("b")))
}

// PauseVersion serves POST .../{v}/pause.
func (h *Handler) PauseVersion(r *http.Request, in v1.PauseRequest) (out v1.Steered, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.Pause(r.Context(), ref, in.Regions)
}

// ResumeVersion serves POST .../{v}/resume.
func (h *Handler) ResumeVersion(r *http.Request, in v1.PauseRequest) (out v1.Steered, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.Resume(r.Context(), ref, in.Regions)
}

func limitKey(from, to, fromNode, toNode string) gallery.LimitKey {
	return gallery.LimitKey{
		From:     gallery.RegionName(from),
		To:       gallery.RegionName(to),
		FromNode: gallery.NodeID(fromNode),
		ToNode:   gallery.NodeID(toNode),
	}
}

func regionPair(a, b string) gallery.RegionPair {
	return gallery.RegionPair{A: gallery.RegionName(a), B: gallery.RegionName(b)}
}

// ShowLimit returns the /v1 form of a bandwidth limit.
func ShowLimit(l gallery.Limit) v1.Limit {
	return v1.Limit{
		From:           string(l.Key.From),
		To:             string(l.Key.To),
		FromNode:       string(l.Key.FromNode),
		ToNode:         string(l.Key.ToNode),
		BytesPerSecond: int64(l.Rate),
		Rate:           l.Rate.String(),
		Updated:        l.Updated,
		By:             l.By,
	}
}

// ShowDistance returns the /v1 form of a link cost.
func ShowDistance(d gallery.Distance) v1.Distance {
	return v1.Distance{A: string(d.Pair.A), B: string(d.Pair.B), Distance: d.Distance, Updated: d.Updated, By: d.By}
}
