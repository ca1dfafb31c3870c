package azure

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

type sharingService interface {
	resource.SharedReader
	ResolveRecipients(context.Context, gallery.SharingUpdate, []v1.Recipient) (gallery.SharingUpdate, error)
	ShareGallery(context.Context, gallery.GalleryRef, gallery.SharingUpdate, resource.Write) error
}

const (
	sharingProfilePath = "properties.sharingProfile"
	subscriptionsGroup = "Subscriptions"
	tenantsGroup       = "AADTenants"
)

func (h *handler) share(r *request) (answer, error) {
	update, recipients, err := decodeSharingUpdate(r)
	if err != nil {
		return answer{}, err
	}
	if err := h.inGallery(r); err != nil {
		return answer{}, err
	}
	g, err := h.o.Services.Galleries.Gallery(r.Context(), r.galleryRef())
	if err != nil {
		return answer{}, err
	}
	if update, err = h.o.Services.Sharing.ResolveRecipients(r.Context(), update, recipients); err != nil {
		return answer{}, err
	}
	if g.Sharing.Mode == "" && update.Operation == gallery.ShareEnableCommunity && update.Community == (gallery.CommunityInfo{}) {
		_, update.Community = sharingProfileOf(kept(g.Wire)) // stored without effect by an earlier release
	}
	w, err := r.conditional(g.ETag)
	if err != nil {
		return answer{}, err
	}
	w.Operation = r.started(gallery.OperationShare, g.Scope(), g.Location)
	if err := h.o.Services.Sharing.ShareGallery(r.Context(), g.Ref, update, w); err != nil {
		return answer{}, err
	}
	return r.accepted(empty(http.StatusAccepted), w.Operation.ID, g.Location), nil
}

// decodeSharingUpdate returns the recipients apart. As an extension, they may be names, and may lack a type.
func decodeSharingUpdate(r *request) (gallery.SharingUpdate, []v1.Recipient, error) {
	var in struct {
		OperationType gallery.SharingOperation
		Groups        []struct {
			Type string
			IDs  []string
		}
		CommunityGalleryInfo gallery.CommunityInfo // an extension: converts and enables in one step
	}
	if err := decodeBody(r, &in); err != nil {
		return gallery.SharingUpdate{}, nil, err
	}

	u := gallery.SharingUpdate{Operation: in.OperationType, Community: in.CommunityGalleryInfo}
	for _, op := range []gallery.SharingOperation{gallery.ShareAdd, gallery.ShareRemove, gallery.ShareReset, gallery.ShareEnableCommunity} {
		if strings.EqualFold(string(op), string(in.OperationType)) {
			u.Operation = op
		}
	}

	var recipients []v1.Recipient
	for i, group := range in.Groups {
		for _, id := range group.IDs {
			recipient := v1.Recipient{ID: id}
			switch {
			case strings.EqualFold(group.Type, subscriptionsGroup):
				recipient.Kind = v1.RecipientSubscription
			case strings.EqualFold(group.Type, tenantsGroup):
				recipient.Kind = v1.RecipientTenant
			case group.Type != "":
				return u, nil, fault.At(fault.InvalidParameter, fmt.Sprintf("groups[%d].type", i),
					"The type '%.40s' must be Subscriptions or AADTenants.", group.Type)
			}
			recipients = append(recipients, recipient)
		}
	}
	return u, recipients, nil
}

func showSharingUpdate(u *gallery.SharingUpdate) schema.Tree {
	return schema.Tree{"operationType": u.Operation, "groups": showRecipients(u.Subscriptions, u.Tenants)}
}

func showRecipients(subscriptions []gallery.SubscriptionID, tenants []gallery.TenantID) []any {
	groups := []any{}
	if len(subscriptions) > 0 {
		groups = append(groups, schema.Tree{"type": subscriptionsGroup, "ids": anys(subscriptions)})
	}
	if len(tenants) > 0 {
		groups = append(groups, schema.Tree{"type": tenantsGroup, "ids": anys(tenants)})
	}
	return groups
}

func sharingProfileOf(t schema.Tree) (gallery.SharingMode, gallery.CommunityInfo) {
	info := members(t, sharingProfilePath+".communityGalleryInfo")
	return orDefault(gallery.SharingMode(text(t, sharingProfilePath+".permissions")), gallery.SharingPrivate),
		gallery.CommunityInfo{
			PublisherURI:     text(info, "publisherUri"),
			PublisherContact: text(info, "publisherContact"),
			EULA:             text(info, "eula"),
			Prefix:           text(info, "publicNamePrefix"),
		}
}

// applySharing moves the sharing profile from the tree to the row. A profile that an earlier release stored without
// effect stays in Wire until it is changed, so that other updates of that gallery need no right to share.
func applySharing(g *gallery.Gallery, tree schema.Tree) (err error) {
	mode, info := sharingProfileOf(tree)
	if g.Sharing.Mode == "" {
		storedMode, storedInfo := sharingProfileOf(kept(g.Wire))
		if mode == storedMode && info == storedInfo {
			return nil
		}
	}
	removeSharing(tree)
	g.Sharing, err = g.Sharing.WithMode(mode, info, uuid.NewString())
	return err
}

func removeSharing(t schema.Tree) {
	delete(members(t, "properties"), "sharingProfile")
	delete(members(t, "properties"), "sharingStatus")
}

func showSharing(t schema.Tree, s gallery.Sharing) {
	if s.Mode == "" {
		return
	}
	profile := schema.Tree{"permissions": string(s.Mode)}
	switch s.Mode {
	case gallery.SharingGroups:
		profile["groups"] = showRecipients(s.Subscriptions, s.Tenants)
	case gallery.SharingCommunity:
		info := showCommunityInfo(s.Community, s.PublicName)
		info["publicNamePrefix"], info["communityGalleryEnabled"] = s.Community.Prefix, s.Public
		profile["communityGalleryInfo"] = info
	}
	always(t, sharingProfilePath, profile)
	showSharingStatus(t)
}

func showSharingStatus(t schema.Tree) {
	always(t, "properties.sharingStatus.aggregatedState", stateSucceeded) // one log entry changes all regions
}

func showCommunityInfo(c gallery.CommunityInfo, publicName string) schema.Tree {
	return schema.Tree{"publisherUri": c.PublisherURI, "publisherContact": c.PublisherContact, "eula": c.EULA,
		"publicNames": []any{publicName}}
}

// allowSharingAdmin takes the result of a route's permission check. It lets a caller who may share a gallery but not
// write it proceed to updateGallery, which then accepts changes of the sharing profile only.
func (r *request) allowSharingAdmin(route *route, refusal error) error {
	if refusal == nil || route.action != galleryAction+"/write" || route.kind == nil ||
		r.h.o.Access.Check(r.Context(), gallery.ShareAction, r.resource()) != nil {
		return refusal
	}
	r.writeRefusal = refusal
	return nil
}

func (h *handler) updateGallery(r *request, w resource.Write, e edit) (shown, error) {
	change := translate(e, showGallery, func(g *gallery.Gallery, tree schema.Tree) error {
		protected := g.SoftDeletePolicy().Enabled
		err := applyGallery(g, tree)
		if protected && !g.SoftDeletePolicy().Enabled {
			w.Operation.Warning = softDeleteOffWarning
		}
		return err
	})

	if r.writeRefusal == nil {
		g, err := h.o.Services.Galleries.UpdateGallery(r.Context(), r.galleryRef(), w, change)
		return showGallery(g), err
	}

	g, err := h.o.Services.Galleries.UpdateGallery(r.Context(), r.galleryRef(), w, func(g *gallery.Gallery) error {
		if g.ETag == 0 {
			return r.writeRefusal
		}
		changed := *g
		if err := change(&changed); err != nil {
			return err
		}
		if changed.Sharing.Private() || !bytes.Equal(r.withoutSharing(*g), r.withoutSharing(changed)) {
			return r.writeRefusal
		}
		g.Sharing = changed.Sharing
		return nil
	})

	s := showGallery(g)
	s.tree = permissionsOnly(s.tree) // the right to share does not include reading
	return s, err
}

// withoutSharing encodes all other settings of a gallery, for comparison.
func (r *request) withoutSharing(g gallery.Gallery) []byte {
	t := r.render(schema.Gallery, showGallery(g))
	removeSharing(t)
	encoded, _ := json.Marshal(t) // a tree holds only JSON values
	return encoded
}

func showQuarantine(properties schema.Tree, reason *gallery.Violation) {
	always(properties, "safetyProfile.reportedForPolicyViolation", reason != nil)
	if reason != nil {
		always(properties, "safetyProfile.policyViolations", []any{schema.Tree{"category": reason.Category, "details": reason.Details}})
	}
}

// sourceContext makes shared sources resolve in the location of the resource that is being written.
func (r *request) sourceContext() context.Context {
	caller := resource.CallerOf(r.Context())
	caller.Region, caller.Home = orDefault(r.bodyLocation, caller.Region), orDefault(r.bodyLocation, caller.Home)
	return resource.WithCaller(r.Context(), caller)
}
