// Package lookup converts between the names that people type and the ids that the API takes. It only uses requests
// that the caller could send anyway, so it reveals nothing that the cluster would not.
package lookup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// Names maps ids to names. Names need not be unique.
type Names map[string]string

// Label returns the name of an id, or the id if its name is unknown.
func (n Names) Label(id string) string {
	if name := n[id]; name != "" {
		return name
	}
	return id
}

func isID(text string) bool { return gallery.ValidID(strings.ToLower(text)) }

// only returns the id of the one item that has the name. listCommand shows the candidates.
func only[T any](noun, name, listCommand string, items []T, identify func(T) (id, name string)) (string, error) {
	var ids []string
	for _, item := range items {
		switch id, itemName := identify(item); {
		case id == name:
			return id, nil
		case name != "" && strings.EqualFold(itemName, name):
			ids = append(ids, id)
		}
	}
	switch len(ids) {
	case 0:
		return "", &gallery.Error{Kind: gallery.ErrNotFound,
			Message: fmt.Sprintf("%s %.100q does not exist; see %s", noun, name, listCommand)}
	case 1:
		return ids[0], nil
	}
	const shownIDs = 5
	return "", &gallery.Error{
		Kind: gallery.ErrConflict,
		Message: fmt.Sprintf("%d %ss have the name %q; use an id, such as one of %s",
			len(ids), noun, name, strings.Join(ids[:min(len(ids), shownIDs)], ", ")),
	}
}

// credential is a token or a client secret.
type credential struct {
	id, name string
	expires  time.Time // zero: never
}

// onlyLive is like only, but ignores the expired credentials of a name that also has a live one.
func onlyLive(noun, name, listCommand string, all []credential, now time.Time) (string, error) {
	identify := func(c credential) (string, string) { return c.id, c.name }
	expired := func(c credential) bool { return !c.expires.IsZero() && !now.Before(c.expires) }
	id, err := only(noun, name, listCommand, slices.DeleteFunc(slices.Clone(all), expired), identify)
	if errors.Is(err, gallery.ErrNotFound) {
		return only(noun, name, listCommand, all, identify)
	}
	return id, err
}

// Token returns the id of an access token, and prefers one that has not expired. An id needs no request, and so no right to list.
func Token(ctx context.Context, cl *client.Client, name string) (string, error) {
	if isID(name) {
		return name, nil
	}
	tokens, err := cl.Tokens(ctx)
	if err != nil {
		return "", err
	}
	var all []credential
	for _, t := range tokens.Value {
		all = append(all, credential{t.ID, t.Name, t.Expires})
	}
	return onlyLive("token", name, "loggia token list", all, time.Now())
}

// Secret returns the id of a principal's client secret, and prefers one that has not expired.
func Secret(ctx context.Context, cl *client.Client, principal, name string) (string, error) {
	if isID(name) {
		return name, nil
	}
	p, err := cl.Principal(ctx, principal)
	if err != nil {
		return "", err
	}
	var all []credential
	for _, s := range p.Secrets {
		all = append(all, credential{s.ID, s.Name, s.Expires})
	}
	return onlyLive("secret", name, "loggia acl principal show", all, time.Now())
}

// Tenant returns the id of a tenant among Tenants.
func Tenant(ctx context.Context, cl *client.Client, name string) (string, error) {
	if isID(name) {
		return name, nil
	}
	tenants, err := Tenants(ctx, cl)
	if err != nil {
		return "", err
	}
	id, err := only("tenant", name, "loggia acl tenant list", tenants, func(t v1.Tenant) (string, string) { return t.ID, t.Name })
	if errors.Is(err, gallery.ErrNotFound) {
		err = unknownRecipient("tenant", name)
	}
	return id, err
}

// Subscription returns the id of a subscription. connect returns a client that has selected it, so that the node
// resolves the name as it does for --subscription.
func Subscription(ctx context.Context, name string, connect func(subscription string) (*client.Client, error)) (string, error) {
	if isID(name) {
		return name, nil
	}
	if strings.TrimSpace(name) == "" { // would select the default subscription
		return "", unknownRecipient("subscription", name)
	}
	cl, err := connect(name)
	if err != nil {
		return "", err
	}
	defer cl.Close()
	id, err := cl.SubscriptionID(ctx)
	if errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrForbidden) {
		err = unknownRecipient("subscription", name)
	}
	return string(id), err
}

// unknownRecipient returns the same error whether or not another tenant has the name.
func unknownRecipient(noun, name string) error {
	return clierr.Usagef("%.80q must be a UUID or the name of a %s that you can see; "+
		"consumers in other tenants find their ids with `loggia whoami -o json`", name, noun)
}

// armAPIVersion is an api-version of ARM's tenant and subscription lists.
const armAPIVersion = "2021-04-01"

// Tenants lists all tenants for a cluster administrator, and the caller's own for anyone else.
func Tenants(ctx context.Context, cl *client.Client) ([]v1.Tenant, error) {
	all, err := cl.Tenants(ctx)
	if !errors.Is(err, gallery.ErrForbidden) {
		return all.Value, err
	}
	own, err := client.ARMList[struct{ TenantID, DisplayName string }](ctx, cl,
		client.ARMRequest{Path: "/tenants", APIVersion: armAPIVersion})
	out := []v1.Tenant{}
	for _, t := range own {
		out = append(out, v1.Tenant{ID: t.TenantID, Name: t.DisplayName})
	}
	return out, err
}

// Subscriptions lists all subscriptions for a cluster administrator, and those with a role of the caller for anyone else.
func Subscriptions(ctx context.Context, cl *client.Client) ([]v1.Subscription, error) {
	all, err := cl.Subscriptions(ctx)
	if !errors.Is(err, gallery.ErrForbidden) {
		return all.Value, err
	}
	own, err := client.ARMList[struct{ SubscriptionID, TenantID, DisplayName string }](ctx, cl,
		client.ARMRequest{Path: "/subscriptions", APIVersion: armAPIVersion})
	out := []v1.Subscription{}
	for _, s := range own {
		out = append(out, v1.Subscription{ID: s.SubscriptionID, Tenant: s.TenantID, Name: s.DisplayName})
	}
	return out, err
}

// Directory returns the names of Tenants and Subscriptions. What cannot be listed is left out, and so shows as an id.
func Directory(ctx context.Context, cl *client.Client) Names {
	names := Names{}
	tenants, _ := Tenants(ctx, cl)
	for _, t := range tenants {
		names[t.ID] = t.Name
	}
	subscriptions, _ := Subscriptions(ctx, cl)
	for _, s := range subscriptions {
		names[s.ID] = s.Name
	}
	return names
}

// Principals returns the names of the principals that the caller may list. Those that share a name also get the start
// of their id.
func Principals(ctx context.Context, cl *client.Client) Names {
	names := Names{}
	principals, _ := cl.Principals(ctx, "")
	namesakes := map[string]int{}
	for _, p := range principals.Value {
		namesakes[strings.ToLower(p.Name)]++
	}
	for _, p := range principals.Value {
		names[p.ID] = p.Name
		if namesakes[strings.ToLower(p.Name)] > 1 {
			names[p.ID] = fmt.Sprintf("%s (%.8s)", p.Name, p.ID)
		}
	}
	return names
}
