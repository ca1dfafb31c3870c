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

func (h *handler) retention() {
	const path = imagePath + "/retention"
	evaluate := func(r *http.Request, proposed *v1.RetentionPolicy) (any, error) {
		ref, err := imageRef(r)
		if err != nil {
			return nil, err
		}
		return h.s.Galleries.Retention(r.Context(), ref, proposed)
	}
	replace := func(r *http.Request, policy v1.RetentionPolicy) (any, error) {
		ref, err := imageRef(r)
		if err != nil {
			return nil, err
		}
		return h.s.Galleries.PutRetention(r.Context(), ref, policy)
	}
	h.read(path, func(_ http.ResponseWriter, r *http.Request) (any, error) { return evaluate(r, nil) })
	h.preview(path+"/preview", decoding(evaluate))
	h.write("PUT", path, decoding(replace))
	h.write("DELETE", path, func(_ http.ResponseWriter, r *http.Request) (any, error) {
		_, err := replace(r, v1.RetentionPolicy{})
		return nil, err
	})
}
