package azure

import (
	"context"
	"net/http"
	"strings"

	"loggia/api/azure/schema"
	"loggia/gallery"
)

type softDeleteService interface {
	DeletedVersions(context.Context, gallery.ImageRef) ([]gallery.DeletedVersion, error)
}

const softDeletePolicyPath = "properties.softDeletePolicy"

// applySoftDelete must run before the gallery's ARM body is replaced. It sets the policy field, which needs cluster
// version 10, only where the body alone is not enough: a version 9 cluster then refuses just to turn soft delete on.
func applySoftDelete(g *gallery.Gallery, tree schema.Tree) {
	p := members(tree, softDeletePolicyPath)
	policy := gallery.SoftDeletePolicy{Enabled: flag(p, "isSoftDeleteEnabled"),
		Days: int(integer(p, "retentionPeriodInDays")), GraceDays: int(integer(p, "gracePeriodInDays"))}
	if g.SoftDelete != nil || policy.Enabled && policy != g.SoftDeletePolicy() {
		g.SoftDelete = &policy
	}
}

func showSoftDelete(t schema.Tree, policy *gallery.SoftDeletePolicy) {
	if policy != nil {
		always(t, softDeletePolicyPath+".isSoftDeleteEnabled", policy.Enabled)
		set(t, softDeletePolicyPath+".retentionPeriodInDays", int64(policy.Days))
	}
}

// takeRestore removes properties.restore from a request body and returns it. It is an instruction, so it is not stored.
func takeRestore(in schema.Tree) bool {
	restore := flag(in, "properties.restore")
	delete(members(in, "properties"), "restore")
	return restore
}

func (h *handler) softDeletedRoute(a artifact) route {
	segment := artifacts(a.kind)
	return route{method: http.MethodGet, path: galleryPath + "/softDeletedArtifactTypes/" + segment + "/artifacts/{image}/versions",
		action: computeNamespace + "/" + a.typ + "/versions/read",
		scope:  func(r *request) string { return idOfImage(r.imageRef(a), r.vars["group"]) },
		do: func(r *request) (answer, error) {
			if err := h.inImage(a)(r); err != nil {
				return answer{}, err
			}
			all, err := h.o.Services.Galleries.DeletedVersions(r.Context(), r.imageRef(a))
			if err != nil {
				return answer{}, err
			}
			cursor := func(d gallery.DeletedVersion) string { return versionCursor(&d.Version) }
			return paged(r, all, cursor, func(d gallery.DeletedVersion) (any, error) {
				name := d.Version.Ref.Version.String()
				return envelope{id: r.path + "/" + name, name: name, kind: r.id.Type(), location: d.Version.Location,
					tags: d.Version.Tags}.on(schema.Tree{"properties": map[string]any{
					"resourceArmId":           d.Version.Scope(),
					"softDeletedArtifactType": strings.ToUpper(segment[:1]) + segment[1:],
					"softDeletedTime":         stamp(d.Deleted),
					"hardDeletionTargetTime":  stamp(d.Expires),
				}}), nil
			})
		}}
}
