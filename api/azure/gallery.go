package azure

import (
	"context"
	"net/http"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/gallery"
)

type galleryService interface {
	Galleries(context.Context, gallery.SubscriptionID) ([]gallery.Gallery, error)
	Gallery(context.Context, gallery.GalleryRef) (gallery.Gallery, error)
	UpdateGallery(context.Context, gallery.GalleryRef, resource.Write, resource.Change[gallery.Gallery]) (gallery.Gallery, error)
	DeleteGallery(context.Context, gallery.GalleryRef, resource.Write) error
}

func (r *request) galleryRef() gallery.GalleryRef {
	return gallery.GalleryRef{Subscription: r.sub(), Gallery: gallery.GalleryName(r.vars["gallery"])}
}

func (h *handler) galleries() kind {
	return kind{
		typ:      galleryAction,
		path:     galleryPath,
		schema:   schema.Gallery,
		created:  http.StatusCreated,
		parent:   h.inGroup,
		load:     h.loadGallery,
		list:     h.listGalleries,
		serveGet: h.getGallery,
		update:   h.updateGallery,
		remove: func(r *request, w resource.Write) error {
			return h.o.Services.Galleries.DeleteGallery(r.Context(), r.galleryRef(), w)
		},
	}
}

func (h *handler) loadGallery(r *request) (shown, error) {
	g, err := h.o.Services.Galleries.Gallery(r.Context(), r.galleryRef())
	if err == nil {
		err = r.sameGroup(g.ResourceGroup)
	}
	if err != nil {
		return shown{}, err
	}
	return showGallery(g), nil
}

func applyGallery(g *gallery.Gallery, tree schema.Tree) error {
	if _, err := gallery.ParseGalleryName(string(g.Ref.Gallery)); err != nil {
		return invalidName(err)
	}
	if err := applySharing(g, tree); err != nil {
		return err
	}
	applySoftDelete(g, tree)
	g.Location = locationOf(tree)
	g.Tags = tags(tree)
	g.Wire = keep(tree)
	g.Description = text(tree, "properties.description")
	return nil
}

func invalidName(err error) error {
	return fault.At(fault.InvalidResourceName, "name", "%s", publicMessage(err))
}

func showGallery(g gallery.Gallery) shown {
	t := envelope{
		id:        galleryID(&g),
		name:      string(g.Ref.Gallery),
		kind:      "Microsoft.Compute/galleries",
		location:  g.Location,
		tags:      g.Tags,
		created:   g.Created,
		updated:   g.Updated,
		createdBy: g.CreatedBy,
		updatedBy: g.UpdatedBy,
	}.on(kept(g.Wire))
	set(t, "properties.description", g.Description)
	always(t, "properties.identifier", map[string]any{"uniqueName": g.UniqueName()})
	showSharing(t, g.Sharing)
	showSoftDelete(t, g.SoftDelete)
	always(t, "properties.provisioningState", stateSucceeded)
	return shown{tree: t, etag: g.ETag, location: g.Location}
}

// stateSucceeded is the provisioning state of resources whose writes are synchronous.
const stateSucceeded = string(gallery.ProvisioningSucceeded)

func (h *handler) getGallery(r *request) (answer, error) {
	if err := h.inGroup(r); err != nil {
		return answer{}, err
	}
	s, err := h.loadGallery(r)
	if err != nil {
		return answer{}, err
	}

	q := r.URL.Query()
	tree := r.render(schema.Gallery, s)
	for expand := range strings.SplitSeq(q.Get("$expand"), ",") {
		switch e := strings.TrimSpace(expand); strings.ToLower(e) {
		case "":
		case "sharingprofile/groups":
			if groups := member(s.tree, sharingProfilePath+".groups"); groups != nil {
				always(tree, sharingProfilePath+".groups", groups)
			}
		case "sharingstatus":
			showSharingStatus(tree)
		default:
			return answer{}, fault.At(fault.InvalidParameter, "$expand",
				"$expand=%s is not supported. Use SharingProfile/Groups or SharingStatus.", e)
		}
	}

	if sel := q.Get("$select"); sel != "" {
		if !strings.EqualFold(sel, "Permissions") {
			return answer{}, fault.At(fault.InvalidParameter, "$select", "$select=%s is not supported. Use Permissions.", sel)
		}
		tree = permissionsOnly(s.tree)
	}
	return ok(tree).tagged(s.etag), nil
}

// permissionsOnly is a gallery as $select=Permissions shows it.
func permissionsOnly(t schema.Tree) schema.Tree {
	out := schema.Tree{}
	for _, name := range []string{"id", "name", "type", "location"} {
		out[name] = t[name]
	}
	p := map[string]any{"provisioningState": text(t, "properties.provisioningState")}
	if v := member(t, "properties.sharingProfile"); v != nil {
		p["sharingProfile"] = v
	} else {
		p["sharingProfile"] = map[string]any{"permissions": "Private"}
	}
	out["properties"] = p
	return out
}

func (h *handler) listGalleries(r *request) (answer, error) {
	group, inGroup := r.vars["group"]
	if inGroup {
		if err := h.inGroup(r); err != nil {
			return answer{}, err
		}
	}
	all, err := h.o.Services.Galleries.Galleries(r.Context(), r.sub())
	if err != nil {
		return answer{}, err
	}
	kept := all[:0:0]
	for _, g := range all {
		if (!inGroup || strings.EqualFold(g.ResourceGroup, group)) && r.reads(g.Scope()) {
			kept = append(kept, g)
		}
	}
	return paged(r, kept, func(g gallery.Gallery) string { return string(g.Ref.Gallery.Fold()) },
		func(g gallery.Gallery) (any, error) {
			return r.render(schema.Gallery, showGallery(g)), nil
		})
}
