package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

// ResolveRecipients adds subscriptions and tenants to an update. Each has an id or a name in its ID field, and may lack
// its Kind.
//
// A name selects only what the caller can see. An id with a kind need not exist, as in Azure, but is refused if it is one
// of the other kind: the gallery would be shared with nobody.
func (s *Sharing) ResolveRecipients(ctx context.Context, u gallery.SharingUpdate, all []v1.Recipient) (gallery.SharingUpdate, error) {
	if len(all) > gallery.MaxSharedSubscriptions+gallery.MaxSharedTenants {
		return u, &gallery.Error{Kind: gallery.ErrInvalid, Field: "groups", Message: fmt.Sprintf(
			"a gallery can be shared with at most %d subscriptions and %d tenants, not %d in all",
			gallery.MaxSharedSubscriptions, gallery.MaxSharedTenants, len(all))}
	}
	v := s.o.State.View()
	for _, wanted := range all {
		recipient, err := s.findRecipient(ctx, v, wanted, u.Operation)
		if err != nil {
			return u, err
		}
		if recipient.Kind == v1.RecipientTenant {
			u.Tenants = append(u.Tenants, gallery.TenantID(recipient.ID))
		} else {
			u.Subscriptions = append(u.Subscriptions, gallery.SubscriptionID(recipient.ID))
		}
	}
	return u, nil
}

func (s *Sharing) findRecipient(ctx context.Context, v *state.View, wanted v1.Recipient,
	op gallery.SharingOperation) (v1.Recipient, error) {
	text := strings.ToLower(wanted.ID)
	var matches []v1.Recipient
	for _, sub := range v.Subscriptions("") {
		if string(sub.ID) == text || strings.EqualFold(sub.Name, text) && s.o.Access.Sees(ctx, sub.ID) {
			matches = append(matches, v1.Recipient{ID: string(sub.ID), Kind: v1.RecipientSubscription})
		}
	}
	for _, tenant := range v.Tenants() {
		if string(tenant.ID) == text || strings.EqualFold(tenant.Name, text) && visible(ctx, tenant.ID) {
			matches = append(matches, v1.Recipient{ID: string(tenant.ID), Kind: v1.RecipientTenant})
		}
	}
	if slices.ContainsFunc(matches, func(m v1.Recipient) bool { return m.ID == text }) { // no name can take over an id
		matches = slices.DeleteFunc(matches, func(m v1.Recipient) bool { return m.ID != text })
	}
	ofKind := slices.DeleteFunc(slices.Clone(matches), func(m v1.Recipient) bool { return wanted.Kind != "" && m.Kind != wanted.Kind })

	isID := gallery.ValidID(text)
	wrongKind := len(ofKind) == 0 && len(matches) > 0 && matches[0].ID == text
	switch {
	case isID && wanted.Kind != "" && (!wrongKind || op == gallery.ShareRemove):
		return v1.Recipient{ID: text, Kind: wanted.Kind}, nil
	case len(ofKind) == 1:
		return ofKind[0], nil
	case len(ofKind) > 1:
		var choices []string
		for _, m := range ofKind[:min(len(ofKind), shownIDs)] {
			choices = append(choices, strings.ToLower(m.Kind)+" "+m.ID)
		}
		return wanted, errorf(gallery.ErrInvalid, "%.100q has several meanings; use an id: %s", wanted.ID, strings.Join(choices, ", "))
	case len(matches) > 0:
		return wanted, errorf(gallery.ErrInvalid, "%.100q is a %s, not a %s; share the gallery with it as a %[2]s",
			wanted.ID, strings.ToLower(matches[0].Kind), strings.ToLower(wanted.Kind))
	case isID:
		return wanted, errorf(gallery.ErrInvalid, "no subscription or tenant has the id %s; check it with the recipient", text)
	}
	return wanted, errorf(gallery.ErrInvalid,
		"no subscription or tenant that you can see has the name %.100q; ask the recipient for its id, which is a UUID", wanted.ID)
}

// NameRecipients adds the names that the caller may see to the ids of subscriptions and tenants.
func (s *Sharing) NameRecipients(ctx context.Context, subscriptions []gallery.SubscriptionID,
	tenants []gallery.TenantID) (all []v1.Recipient) {
	v := s.o.State.View()
	for _, id := range subscriptions {
		recipient := v1.Recipient{ID: string(id), Kind: v1.RecipientSubscription}
		if row := v.Subscription(id); row != nil && s.o.Access.Sees(ctx, id) {
			recipient.Name = row.Name
		}
		all = append(all, recipient)
	}
	for _, id := range tenants {
		recipient := v1.Recipient{ID: string(id), Kind: v1.RecipientTenant}
		if row := v.Tenant(id); row != nil && visible(ctx, id) {
			recipient.Name = row.Name
		}
		all = append(all, recipient)
	}
	return all
}
