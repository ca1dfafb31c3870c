package manage

import (
	"context"
	"net/http"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/digest"
)

// BootHintService is what the routes of boot hints need.
type BootHintService interface {
	// BootHints takes the names in a path. The gallery may be a shared one, and the number "latest" or a channel.
	BootHints(ctx context.Context, g, i, number string, region gallery.RegionName) ([]gallery.BootHint, error)
	// CheckBootHint reports whether PutBootHint would accept the hint with an order of the largest size.
	CheckBootHint(context.Context, gallery.BootHint) error
	PutBootHint(context.Context, gallery.BootHint) error
	DeleteBootHints(context.Context, gallery.VersionRef) error
}

// ListBootHints serves GET .../versions/{v}/boot-hints.
func (h *Handler) ListBootHints(r *http.Request) (v1.List[v1.BootHint], error) {
	_, q, _ := sharedRequest(r)
	rows, err := h.s.Galleries.BootHints(r.Context(), r.PathValue("g"), r.PathValue("i"), r.PathValue("v"), q.Region)
	return list(each(rows, func(row gallery.BootHint) v1.BootHint {
		return v1.BootHint{LUN: row.LUN, Root: row.Root.String(), Order: row.Order, Recorded: row.Recorded}
	})), err
}

// SaveBootHint serves POST .../versions/{v}/boot-hints.
func (h *Handler) SaveBootHint(r *http.Request, in v1.BootHint) error {
	return withBootHint(r, in, h.s.Galleries.PutBootHint)
}

// CheckBootHint serves POST .../versions/{v}/boot-hints/check.
func (h *Handler) CheckBootHint(r *http.Request, in v1.BootHint) error {
	return withBootHint(r, in, h.s.Galleries.CheckBootHint)
}

// DeleteBootHints serves DELETE .../versions/{v}/boot-hints.
func (h *Handler) DeleteBootHints(r *http.Request) error {
	ref, err := versionRef(r)
	if err != nil {
		return err
	}
	return h.s.Galleries.DeleteBootHints(r.Context(), ref)
}

func withBootHint(r *http.Request, in v1.BootHint, use func(context.Context, gallery.BootHint) error) error {
	ref, err := versionRef(r)
	if err != nil {
		return err
	}
	root, err := digest.Parse(in.Root)
	if err != nil {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "root", Message: "must be 64 hexadecimal digits in lower case"}
	}
	return use(r.Context(), gallery.BootHint{Version: ref, LUN: in.LUN, Root: root, Order: in.Order})
}
