package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
	"loggia/gallery"
)

// RetentionService is what the retention routes need.
type RetentionService interface {
	Retention(context.Context, gallery.ImageRef, *v1.RetentionPolicy) (v1.Retention, error)
	PutRetention(context.Context, gallery.ImageRef, v1.RetentionPolicy) (v1.Retention, error)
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
	ref, err := imageRef(r)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.Retention(r.Context(), ref, &in)
}

// PutRetention serves PUT .../{i}/retention.
func (h *Handler) PutRetention(r *http.Request, in v1.RetentionPolicy) (out v1.Retention, err error) {
	ref, err := imageRef(r)
	if err != nil {
		return out, err
	}
	return h.s.Galleries.PutRetention(r.Context(), ref, in)
}

// DeleteRetention serves DELETE .../{i}/retention.
func (h *Handler) DeleteRetention(r *http.Request) error {
	_, err := h.PutRetention(r, v1.RetentionPolicy{})
	return err
}
