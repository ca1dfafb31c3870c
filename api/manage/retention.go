package manage

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// RetentionService is what the retention routes need.
type RetentionService interface {
	Retention(context.Context, gallery.ImageRef, *gallery.RetentionPolicy) (v1.Retention, error)
	PutRetention(context.Context, gallery.ImageRef, resource.Condition, gallery.RetentionPolicy) (v1.Retention, error)
	VersionNeeds(context.Context, gallery.ImageRef, gallery.RegionName) ([]v1.VersionNeed, error)
	DueExpiry(context.Context) (v1.DueExpiry, error)
}

// GetRetention serves GET .../{i}/retention.
func (h *Handler) GetRetention(r *http.Request) (out v1.Retention, err error) {
	ref, err := imageRef(r)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.Retention(r.Context(), ref, nil)
}

// PreviewRetention serves POST .../{i}/retention/preview.
func (h *Handler) PreviewRetention(r *http.Request, in v1.RetentionPolicy) (out v1.Retention, err error) {
	ref, policy, err := parseRetention(r, in)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.Retention(r.Context(), ref, &policy)
}

// ListVersionNeeds serves GET .../{i}/retention/needs.
func (h *Handler) ListVersionNeeds(r *http.Request) (out v1.List[v1.VersionNeed], err error) {
	ref, err := imageRef(r)
	if err != nil {
		return out, err
	}
	region, err := gallery.ParseRegionName(r.URL.Query().Get("region"))
	if err != nil {
		return out, err
	}
	all, err := h.s.Galleries.VersionNeeds(r.Context(), ref, region)
	return list(all), err
}

// PutRetention serves PUT .../{i}/retention. If-Match refers to the definition's etag.
func (h *Handler) PutRetention(r *http.Request, in v1.RetentionPolicy) (out v1.Retention, err error) {
	ref, policy, err := parseRetention(r, in)
	if err != nil {
		return out, err
	}
	unchanged, err := condition(r)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.PutRetention(r.Context(), ref, unchanged, policy)
}

// DeleteRetention serves DELETE .../{i}/retention.
func (h *Handler) DeleteRetention(r *http.Request) error {
	_, err := h.PutRetention(r, v1.RetentionPolicy{KeepReleasedSeconds: &map[string]int64{}})
	return err
}

func parseRetention(r *http.Request, in v1.RetentionPolicy) (gallery.ImageRef, gallery.RetentionPolicy, error) {
	ref, err := imageRef(r)
	period := func(field string, seconds int64) time.Duration {
		if err == nil && (seconds < 0 || seconds > int64(gallery.MaxRetentionAge/time.Second)) {
			err = &gallery.Error{Kind: gallery.ErrInvalid, Field: field,
				Message: fmt.Sprintf("%d: must be 0, or 1 hour to 100 years", seconds)}
		}
		return time.Duration(seconds) * time.Second
	}
	policy := gallery.RetentionPolicy{
		Keep:        in.Keep,
		MaxVersions: in.MaxVersions,
		MaxAge:      period("maxAgeSeconds", in.MaxAgeSeconds),
		KeepUsed:    period("keepUsedSeconds", in.KeepUsedSeconds),
	}
	if in.KeepReleasedSeconds != nil {
		var periods []gallery.ReleasePeriod
		for _, name := range slices.Sorted(maps.Keys(*in.KeepReleasedSeconds)) {
			periods = append(periods, gallery.ReleasePeriod{
				Channel: gallery.ChannelName(name),
				Period:  period("keepReleasedSeconds", (*in.KeepReleasedSeconds)[name]),
			})
		}
		policy.KeepReleased = &periods
	}
	return ref, policy, err
}

func (h *Handler) HoldExpiry(r *http.Request, in v1.HoldExpiryRequest) error {
	return h.s.Cluster.HoldExpiry(r.Context(), in)
}

func (h *Handler) DueExpiry(r *http.Request) (v1.DueExpiry, error) {
	return h.s.Galleries.DueExpiry(r.Context())
}

func (h *Handler) ResumeExpiry(r *http.Request, in v1.ResumeExpiryRequest) error {
	return h.s.Cluster.ResumeExpiry(r.Context(), in)
}
