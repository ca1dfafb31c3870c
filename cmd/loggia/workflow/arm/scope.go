// Package arm holds the ARM ids, scopes and resource types that several commands use.
package arm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/azure/armid"
	"loggia/api/client"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// Scope selects where the names in a command's arguments are looked up.
type Scope struct {
	Subscription  string // name or id; empty for the caller's own
	ResourceGroup string
	FromID        bool // taken from an ARM id in the arguments
}

func IsResourceID(arg string) bool { return strings.HasPrefix(strings.ToLower(arg), "/subscriptions/") }

// ParseResourceID splits the ARM id of a gallery, definition or version into its short name and its scope.
func ParseResourceID(arg string) (string, Scope, error) {
	id, err := armid.ParseID(arg)
	if err == nil && !id.Collection() && !id.Extension() && id.Group() != "" {
		parts := slices.Clone(id.Names())
		of := Scope{Subscription: string(id.Subscription()), ResourceGroup: id.Group(), FromID: true}
		switch strings.TrimPrefix(id.Type(), "Microsoft.Compute/") {
		case "galleries", "galleries/images", "galleries/images/versions", "galleries/images/channels":
			return strings.Join(parts, "/"), of, nil
		case "galleries/applications", "galleries/applications/versions", "galleries/applications/channels":
			parts[1] = "@" + parts[1]
			return strings.Join(parts, "/"), of, nil
		}
	}
	return "", Scope{}, clierr.Usagef("%.300q: a resource id must have the form /subscriptions/ID/resourceGroups/GROUP"+
		"/providers/Microsoft.Compute/galleries/GALLERY[/images/IMAGE[/versions/VERSION]]", arg)
}

// GroupID returns the ARM id of the selected resource group. Commands that call ARM build their paths on it.
func (s *Scope) GroupID(ctx context.Context, cl *client.Client) (string, error) {
	return ResourceGroupID(ctx, cl, cmp.Or(s.ResourceGroup, gallery.DefaultGroup))
}

func ResourceGroupID(ctx context.Context, cl *client.Client, name string) (string, error) {
	group, err := gallery.ParseGroupName(name)
	if err != nil {
		return "", fmt.Errorf("resource group %.100q: %w", name, err)
	}
	sub, err := cl.SubscriptionID(ctx)
	return gallery.GroupRef{Subscription: sub, Group: group}.Scope(), err
}

// TargetUsage is the optional argument of commands that work on any scope.
const TargetUsage = "[GALLERY[/IMAGE[/VERSION]]]"

// IDOfScope converts the value of a --scope flag, which is an ARM id or a short name.
func (s *Scope) IDOfScope(ctx context.Context, cl *client.Client, value string) (string, error) {
	if strings.HasPrefix(value, "/") {
		return value, nil
	}
	id, err := s.IDOfName(ctx, cl, value)
	if err != nil {
		return "", fmt.Errorf("--scope %.100q: %w", value, err)
	}
	return id, nil
}

// IDOfName converts a short name, whose third part is a version or a channel.
// A gallery that is deleted or unreadable is taken to be in the selected resource group.
func (s *Scope) IDOfName(ctx context.Context, cl *client.Client, name string) (string, error) {
	parts, err := param.SplitName(name, min(strings.Count(name, "/")+1, 3))
	if err != nil {
		return "", err
	}
	g, err := cl.Gallery(ctx, parts[0])
	id := g.ID
	if errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrForbidden) {
		id, err = s.GroupID(ctx, cl)
		id += "/providers/Microsoft.Compute/galleries/" + parts[0]
	}
	if err != nil {
		return "", err
	}
	return gallery.ScopeOfName(id, strings.Join(parts, "/"))
}

// ShortResource abbreviates an ARM id for a table.
func ShortResource(id string) string {
	if name, _, err := ParseResourceID(id); err == nil {
		return name
	}
	if i := strings.LastIndex(id, "/providers/"); i >= 0 {
		if _, name, found := strings.Cut(id[i+len("/providers/"):], "/"); found {
			return strings.TrimSpace(ShortResource(id[:i]) + " " + name)
		}
	}
	if i := strings.Index(id, "/resourceGroups/"); i >= 0 {
		return id[i+1:]
	}
	return id
}
