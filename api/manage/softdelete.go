package manage

import (
	"context"
	"net/http"

	"loggia/api/authz"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// SoftDeleteService lists and purges soft-deleted versions.
type SoftDeleteService interface {
	DeletedVersions(context.Context, gallery.ImageRef) ([]gallery.DeletedVersion, error)
	PurgeVersion(context.Context, gallery.VersionRef, resource.Write) error
}

// ListDeletedVersions serves GET .../{i}/deleted-versions.
func (h *Handler) ListDeletedVersions(r *http.Request) (out v1.List[v1.DeletedVersion], err error) {
	ref, err := imageRef(r)
	if err != nil {
		return out, err
	}
	all, err := h.s.Galleries.DeletedVersions(r.Context(), ref)
	all, err = authz.Readable(r.Context(), all, err, func(d gallery.DeletedVersion) string { return d.Version.Scope() })
	return list(each(all, toDeletedVersion)), err
}

// RestoreVersion serves POST .../{i}/deleted-versions/{v}/restore.
func (h *Handler) RestoreVersion(r *http.Request) (out v1.Version, err error) {
	ref, err := versionRef(r)
	if err != nil {
		return out, err
	}
	v, err := h.s.Galleries.UpdateVersion(r.Context(), ref, resource.Write{Restore: true}, func(v *gallery.ImageVersion) error {
		if v.ETag == 0 {
			return &gallery.Error{
				Kind:     gallery.ErrNotFound,
				Resource: ref.String(),
				Message:  "no such soft-deleted version; it may have expired or been purged",
			}
		}
		return nil
	})
	return toVersion(v), err
}

// PurgeVersion serves DELETE .../{i}/deleted-versions/{v}.
func (h *Handler) PurgeVersion(r *http.Request) error {
	ref, err := versionRef(r)
	if err != nil {
		return err
	}
	return h.s.Galleries.PurgeVersion(r.Context(), ref, resource.Write{})
}

func toDeletedVersion(d gallery.DeletedVersion) v1.DeletedVersion {
	return v1.DeletedVersion{
		Name:      d.Version.Ref.Version.String(),
		ID:        d.Version.Scope(),
		Deleted:   d.Deleted,
		DeletedBy: d.DeletedBy,
		Expires:   d.Expires,
	}
}

// patchSoftDelete keeps absent values, also in a PUT, so that older clients cannot turn the protection off.
func patchSoftDelete(g *gallery.Gallery, enabled *bool, days *int) {
	policy := g.SoftDeletePolicy()
	assign(&policy.Enabled, enabled)
	assign(&policy.Days, days)
	if policy != g.SoftDeletePolicy() {
		g.SoftDelete = &policy
	}
}

func withSoftDelete(policy gallery.SoftDeletePolicy, g v1.Gallery) v1.Gallery {
	if policy.Enabled {
		g.SoftDelete = &policy.Enabled
	}
	if policy.Days != 0 {
		g.SoftDeleteDays = &policy.Days
	}
	return g
}
