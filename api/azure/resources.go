package azure

import (
	"strings"

	"loggia/gallery"
)

// generic is any tracked resource, as the lists of all resources show it.
type generic struct {
	id, name, kind, group string
	location              gallery.RegionName
	tags                  map[string]string
}

func (g generic) show() map[string]any {
	out := map[string]any{"id": g.id, "name": g.name, "type": g.kind, "location": string(g.location)}
	if len(g.tags) > 0 {
		out["tags"] = g.tags
	}
	return out
}

// everything gathers the resources of a subscription, ordered by id.
func (h *handler) everything(r *request) ([]generic, error) {
	ctx := r.Context()
	galleries, err := h.o.Service.Galleries(ctx, r.sub())
	if err != nil {
		return nil, err
	}
	var out []generic
	for _, g := range galleries {
		out = append(out, generic{galleryID(&g), string(g.Ref.Gallery), "Microsoft.Compute/galleries", g.ResourceGroup, g.Location, g.Tags})
		for _, a := range []artifact{applicationArtifact, imageArtifact} {
			below, err := h.artifactsOf(r, g, a)
			if err != nil {
				return nil, err
			}
			out = append(out, below...)
		}
	}
	snapshots, err := h.o.Service.Snapshots(ctx, r.sub())
	for _, s := range snapshots {
		out = append(out, generic{idOfSnapshot(s.Ref), string(s.Ref.Name), "Microsoft.Compute/snapshots", string(s.Ref.Group), s.Location, s.Tags})
	}
	return out, err
}

func (h *handler) artifactsOf(r *request, g gallery.Gallery, a artifact) ([]generic, error) {
	images, err := h.o.Service.Images(r.Context(), g.Ref, a.kind)
	if err != nil {
		return nil, err
	}
	var out []generic
	for _, i := range images {
		kind := "Microsoft.Compute/" + a.typ
		out = append(out, generic{idOfImage(i.Ref, g.ResourceGroup), string(g.Ref.Gallery) + "/" + string(i.Ref.Image), kind, g.ResourceGroup, i.Location, i.Tags})
		versions, _, err := h.o.Service.Versions(r.Context(), i.Ref)
		if err != nil {
			return nil, err
		}
		for _, v := range versions {
			out = append(out, generic{idOfVersion(v.Ref, g.ResourceGroup), string(g.Ref.Gallery) + "/" + string(i.Ref.Image) + "/" + v.Ref.Version.String(),
				kind + "/versions", g.ResourceGroup, v.Location, v.Tags})
		}
	}
	return out, nil
}

func (h *handler) listResources(r *request) (answer, error) {
	f, err := parseFilter(r.URL.Query().Get("$filter"))
	if err != nil {
		return answer{}, err
	}
	group, inGroup := r.vars["group"]
	if inGroup {
		if err := h.inGroup(r); err != nil {
			return answer{}, err
		}
	}
	all, err := h.everything(r)
	if err != nil {
		return answer{}, err
	}
	kept := all[:0]
	for i, g := range all {
		if (!inGroup || strings.EqualFold(g.group, group)) && f.matches(resourceFacts{name: g.name, kind: g.kind, location: string(g.location), group: g.group, tags: g.tags}) {
			kept = append(kept, all[i])
		}
	}
	return pagedByOrder(r, kept, func(g generic) (any, error) { return g.show(), nil })
}
