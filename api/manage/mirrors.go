package manage

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// MirrorService is what the mirror routes need.
type MirrorService interface {
	Mirrors(context.Context) ([]resource.Mirror, error)
	Mirror(context.Context, gallery.ImageRef) (resource.Mirror, error)
	PutMirror(ctx context.Context, m gallery.Mirror, removeKeyring bool, c resource.Condition) (resource.Mirror, error)
	PreviewMirror(ctx context.Context, m gallery.Mirror, removeKeyring bool) (resource.MirrorPreview, error)
	SyncMirror(context.Context, gallery.ImageRef) (resource.Mirror, error)
	DeleteMirror(context.Context, gallery.ImageRef) error
}

func (h *Handler) ListMirrors(r *http.Request) (v1.List[v1.Mirror], error) {
	all, err := h.s.Mirrors.Mirrors(r.Context())
	return list(each(all, toMirror)), err
}

// GetMirror serves GET .../{i}/mirror.
func (h *Handler) GetMirror(r *http.Request) (v1.Mirror, error) {
	return get(r, imageRef, h.s.Mirrors.Mirror, toMirror)
}

// PutMirror serves PUT .../{i}/mirror.
func (h *Handler) PutMirror(r *http.Request, in v1.MirrorSettings) (v1.Mirror, error) {
	return get(r, imageRef, func(ctx context.Context, ref gallery.ImageRef) (resource.Mirror, error) {
		return h.s.Mirrors.PutMirror(ctx, fromMirrorSettings(ref, in), in.RemoveKeyring, onlyNew(r))
	}, toMirror)
}

// PreviewMirror serves POST .../{i}/mirror/preview.
func (h *Handler) PreviewMirror(r *http.Request, in v1.MirrorSettings) (v1.MirrorPreview, error) {
	return get(r, imageRef, func(ctx context.Context, ref gallery.ImageRef) (resource.MirrorPreview, error) {
		return h.s.Mirrors.PreviewMirror(ctx, fromMirrorSettings(ref, in), in.RemoveKeyring)
	}, toMirrorPreview)
}

func fromMirrorSettings(ref gallery.ImageRef, in v1.MirrorSettings) gallery.Mirror {
	interval := time.Duration(max(-1, min(in.IntervalSeconds, math.MaxInt32))) * time.Second // clamped against overflow
	return gallery.Mirror{
		Image:     ref,
		URL:       in.URL,
		Checksums: in.Checksums,
		Member:    in.Member,
		Keyring:   in.Keyring,
		Interval:  cmp.Or(interval, gallery.DefaultMirrorInterval),
		Location:  gallery.NormalizeRegion(in.Location),
	}
}

func toMirrorPreview(p resource.MirrorPreview) v1.MirrorPreview {
	out := v1.MirrorPreview{
		URL:        p.File.URL,
		Checksums:  p.List,
		Checksum:   p.Checksum,
		Size:       p.File.Size,
		SignedBy:   p.Signer,
		FileSigned: p.File.Signature != "",
		Location:   string(p.Location),
		CheckedIn:  string(p.CheckedIn),
		PassedOver: p.PassedOver,
	}
	if p.Known != nil {
		out.Version = p.Known.String()
	}
	return out
}

// SyncMirror serves POST .../{i}/mirror/sync.
func (h *Handler) SyncMirror(r *http.Request) (v1.Mirror, error) {
	return get(r, imageRef, h.s.Mirrors.SyncMirror, toMirror)
}

// DeleteMirror serves DELETE .../{i}/mirror.
func (h *Handler) DeleteMirror(r *http.Request) error {
	ref, err := imageRef(r)
	if err != nil {
		return err
	}
	return h.s.Mirrors.DeleteMirror(r.Context(), ref)
}

func toMirror(m resource.Mirror) v1.Mirror {
	s := m.Status
	out := v1.Mirror{
		Gallery:   string(m.Image.Gallery),
		Image:     string(m.Image.Image),
		CreatedBy: m.CreatedBy,
		MirrorSettings: v1.MirrorSettings{
			URL:             m.URL,
			Checksums:       m.Checksums,
			Member:          m.Member,
			Keyring:         m.Keyring,
			IntervalSeconds: int64(m.Interval / time.Second),
			Location:        string(m.Location),
		},
		State:          v1.MirrorCurrent,
		Error:          m.Problem,
		Failures:       s.Failures,
		Checked:        s.Checked,
		NextCheck:      s.Due,
		File:           m.File,
		PassedOver:     s.PassedOver,
		Waiting:        m.Waiting,
		OfferedRevoked: m.OffersRevoked,
		Orphaned:       m.Orphaned,
		Adoptable:      m.Adoptable,
	}

	if s.Offered != nil {
		out.Offered = s.Offered.String()
	}
	if s.Last != nil {
		out.Version = s.Last.Version.String()
		out.Checksum = s.Last.Checksum
	}

	switch {
	case m.Waiting != "":
		out.State = v1.MirrorWaiting
	case s.Pending != nil:
		out.State, out.Importing = v1.MirrorImporting, s.Pending.Version.String()
	case s.Requested:
		out.State = v1.MirrorChecking
	case m.Problem != "":
		out.State = v1.MirrorFailing
	case s.PassedOver != "":
		out.State = v1.MirrorBehind
	}
	return out
}
