package azure

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

type groupService interface {
	Groups(context.Context, gallery.SubscriptionID) ([]gallery.ResourceGroup, error)
	Group(context.Context, gallery.GroupRef) (gallery.ResourceGroup, error)
	UpdateGroup(context.Context, gallery.GroupRef, resource.Write, resource.Change[gallery.ResourceGroup]) (gallery.ResourceGroup, error)
	DeleteGroup(context.Context, gallery.GroupRef, resource.Write) error
}

// groups is the kind of resource groups.
func (h *handler) groups() kind {
	return kind{
		typ:         groupAction,
		path:        groupPath,
		list:        h.listGroups,
		serveDelete: h.deleteGroup,
		schema:      schema.ResourceGroup,
		created:     http.StatusCreated,
		load: func(r *request) (shown, error) {
			g, err := h.o.Services.Resources.Group(r.Context(), r.group())
			return showGroup(g), err
		},
		update: func(r *request, w resource.Write, e edit) (shown, error) {
			g, err := h.o.Services.Resources.UpdateGroup(r.Context(), r.group(), w, translate(e, showGroup, applyGroup))
			return showGroup(g), err
		},
		remove: func(r *request, w resource.Write) error {
			w.OnlyEmpty = r.URL.Query().Get(v1.OnlyEmptyParam) == "true"
			return h.o.Services.Resources.DeleteGroup(r.Context(), r.group(), w)
		},
	}
}

func applyGroup(g *gallery.ResourceGroup, tree schema.Tree) error {
	if _, err := gallery.ParseGroupName(string(g.Ref.Group)); err != nil {
		return invalidName(err)
	}
	g.Location = locationOf(tree)
	g.Tags = tags(tree)
	g.ManagedBy = text(tree, "managedBy")
	return nil
}

func showGroup(g gallery.ResourceGroup) shown {
	state := "Succeeded"
	if g.Deleting {
		state = "Deleting"
	}
	t := envelope{
		id:       groupID(g.Ref),
		name:     string(g.Ref.Group),
		kind:     "Microsoft.Resources/resourceGroups",
		location: g.Location,
		tags:     g.Tags,
	}.on(schema.Tree{})
	set(t, "managedBy", g.ManagedBy)
	always(t, "properties.provisioningState", state)
	return shown{tree: t, etag: g.ETag, location: g.Location, operation: g.Operation}
}

// inGroup checks that the resource group in the path exists.
func (h *handler) inGroup(r *request) error {
	_, err := h.o.Services.Resources.Group(r.Context(), r.group())
	if errors.Is(err, gallery.ErrNotFound) {
		return fault.New(fault.ResourceGroupNotFound, "Resource group '%s' could not be found.", r.vars["group"])
	}
	return err
}

// headGroup responds with 204 if the group exists and 404 otherwise. Clients use it to test for a group.
func (h *handler) headGroup(r *request) (answer, error) {
	if err := h.inGroup(r); err != nil {
		return answer{}, err
	}
	return empty(http.StatusNoContent), nil
}

func (h *handler) deleteGroup(r *request) (answer, error) {
	if err := h.inGroup(r); err != nil {
		return answer{}, err
	}
	return h.groups().delete(r)
}

func (h *handler) listGroups(r *request) (answer, error) {
	filter, err := parseFilter(r.URL.Query().Get("$filter"))
	if err != nil {
		return answer{}, err
	}
	all, err := h.o.Services.Resources.Groups(r.Context(), r.sub())
	if err != nil {
		return answer{}, err
	}
	all = readable(r, all, func(g gallery.ResourceGroup) string { return g.Ref.Scope() })
	kept := all[:0:0]
	for _, g := range all {
		if filter.matches(resourceFacts{name: string(g.Ref.Group), tags: g.Tags, location: string(g.Location)}) {
			kept = append(kept, g)
		}
	}
	return paged(r, kept, func(g gallery.ResourceGroup) string { return string(g.Ref.Group.Fold()) },
		func(g gallery.ResourceGroup) (any, error) {
			return r.render(schema.ResourceGroup, showGroup(g)), nil
		})
}

// sameGroup returns a not-found error unless a row's group is the one in the path.
func (r *request) sameGroup(group string) error {
	if strings.EqualFold(group, r.vars["group"]) {
		return nil
	}
	return &gallery.Error{Kind: gallery.ErrNotFound, Resource: r.path}
}
