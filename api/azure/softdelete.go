package azure

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"loggia/api/azure/armid"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/gallery"
)

type softDeleteService interface {
	DeletedVersions(context.Context, gallery.ImageRef) ([]gallery.DeletedVersion, error)
	PurgedWith(context.Context, gallery.ImageRef) ([]string, error)
}

const softDeletePolicyPath = "properties.softDeletePolicy"

// applySoftDelete must run before the gallery's ARM body is replaced. It sets the policy field, which needs cluster
// version 10, only where the body alone is not enough: a version 9 cluster then refuses just to turn soft delete on.
func applySoftDelete(g *gallery.Gallery, tree schema.Tree) {
	p := members(tree, softDeletePolicyPath)
	policy := gallery.SoftDeletePolicy{
		Enabled:   flag(p, "isSoftDeleteEnabled"),
		Days:      int(integer(p, "retentionPeriodInDays")),
		GraceDays: int(integer(p, "gracePeriodInDays")),
	}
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

// undeletes reports whether a request is the older form of a restore, which az sig image-version undelete sends: a PUT
// without a source to the name of a soft-deleted version.
func (h *handler) undeletes(r *request, a artifact, in schema.Tree) bool {
	sourced := func(t schema.Tree) bool { return len(members(t, "source")) > 0 }
	storage := members(in, "properties.storageProfile")
	if r.Method != http.MethodPut || sourced(storage) || sourced(members(storage, "osDiskImage")) ||
		slices.ContainsFunc(objects(storage, "dataDiskImages"), sourced) || sourced(members(in, "properties.publishingProfile")) {
		return false
	}
	ref, err := r.versionRef(a)
	if err != nil {
		return false
	}
	deleted, _ := h.o.Services.Galleries.DeletedVersions(r.Context(), ref.ImageRef) // the write reports a missing definition
	return slices.ContainsFunc(deleted, func(d gallery.DeletedVersion) bool { return d.Version.Ref.Version == ref.Version })
}

// bypassesSoftDelete reads the parameter of a version's DELETE.
func (r *request) bypassesSoftDelete() (bool, error) {
	for name, values := range r.URL.Query() {
		if !strings.EqualFold(name, "bypassSoftDelete") {
			continue
		}
		if value := strings.ToLower(strings.Join(values, ",")); value == "true" || value == "false" {
			return value == "true", nil
		}
		return false, fault.At(fault.InvalidParameter, "bypassSoftDelete", "'%.40s' is not valid. Use true or false, once.", values[0])
	}
	return false, nil
}

const softDeleteOffWarning = "Soft delete is turned off: deleted versions are no longer kept, " +
	"and deleting a definition or the resource group purges its soft-deleted versions."

// Purges implements deploy.ARM.
func (a deploymentARM) Purges(ctx context.Context, id string) ([]string, error) {
	parsed, err := armid.ParseID(id)
	if err != nil {
		return nil, asFault(err)
	}
	var ref gallery.ImageRef
	switch parsed.Type() {
	case galleryAction + "/images":
	case galleryAction + "/applications":
		ref.Kind = gallery.ArtifactApplication
	default:
		return nil, nil
	}
	ref.Subscription = parsed.Subscription()
	ref.Gallery, ref.Image = gallery.GalleryName(parsed.Names()[0]), gallery.ImageName(parsed.Name())
	ids, err := a.h.o.Services.Galleries.PurgedWith(ctx, ref)
	if err != nil {
		return nil, asFault(err)
	}
	return ids, nil
}

func (h *handler) softDeletedRoute(a artifact) route {
	segment := artifacts(a.kind)
	return route{
		method:   http.MethodGet,
		path:     galleryPath + "/softDeletedArtifactTypes/" + segment + "/artifacts/{image}/versions",
		action:   computeNamespace + "/" + a.typ + "/versions/read",
		filtered: true,
		scope:    func(r *request) string { return idOfImage(r.imageRef(a), r.vars["group"]) },
		do: func(r *request) (answer, error) {
			if err := h.inImage(a)(r); err != nil {
				return answer{}, err
			}
			all, err := h.o.Services.Galleries.DeletedVersions(r.Context(), r.imageRef(a))
			if err != nil {
				return answer{}, err
			}
			all = readable(r, all, func(d gallery.DeletedVersion) string { return d.Version.Scope() })

			cursor := func(d gallery.DeletedVersion) string { return versionCursor(&d.Version) }
			return paged(r, all, cursor, func(d gallery.DeletedVersion) (any, error) {
				name := d.Version.Ref.Version.String()
				t := envelope{
					id:       r.path + "/" + name,
					name:     name,
					kind:     r.id.Type(),
					location: d.Version.Location,
					tags:     d.Version.Tags,
				}.on(schema.Tree{"properties": map[string]any{
					"resourceArmId":           d.Version.Scope(),
					"softDeletedArtifactType": strings.ToUpper(segment[:1]) + segment[1:],
					"softDeletedTime":         stamp(d.Deleted),
					"hardDeletionTargetTime":  stamp(d.Expires),
				}})
				if r.version.Knows(imageStateSince) { // unlike in Azure, a version cannot be used while it is soft-deleted
					always(t, "properties.consumptionEndTime", stamp(d.Deleted))
				}
				return t, nil
			})
		},
	}
}
