package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/azure/armid"
	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/gallery"
)

// scope selects where the names in a command's arguments are looked up.
type scope struct {
	subscription  string // name or id; empty for the caller's own
	resourceGroup string
	fromID        bool // taken from an ARM id in the arguments
}

func (s *scope) addFlags(root *cobra.Command) {
	f := root.PersistentFlags()
	f.StringVar(&s.subscription, "subscription", env("LOGGIA_SUBSCRIPTION", ""),
		"subscription of galleries and snapshots, by name or id (LOGGIA_SUBSCRIPTION; default: your own)")
	f.StringVarP(&s.resourceGroup, "resource-group", "g", env("LOGGIA_RESOURCE_GROUP", ""),
		`resource group of galleries and snapshots (LOGGIA_RESOURCE_GROUP; new ones go to "default")`)
}

// resolveIDs replaces ARM resource ids in args by short names and takes the scope from them.
// It looks at the arguments that the command's usage line calls GALLERY or GALLERY/....
func (s *scope) resolveIDs(cmd *cobra.Command, args []string) error {
	placeholders := strings.Fields(cmd.Use)[1:]
	for i, arg := range args[:min(len(args), len(placeholders))] {
		args[i] = shortSharedName(arg, placeholders[i])
		if !strings.Contains(placeholders[i], "GALLERY") || !isResourceID(arg) {
			continue
		}
		name, of, err := parseResourceID(arg)
		if err != nil {
			return err
		}
		if cmd.Flags().Changed("subscription") && !strings.EqualFold(s.subscription, of.subscription) ||
			cmd.Flags().Changed("resource-group") && !strings.EqualFold(s.resourceGroup, of.resourceGroup) {
			return clierr.Usagef("%q includes its subscription and resource group; omit --subscription and --resource-group", arg)
		}
		if form := strings.Trim(placeholders[i], "[]"); !strings.Contains(form, "[") &&
			strings.Count(form, "/") != strings.Count(name, "/") {
			return clierr.Usagef("%q is the id of %s, but the command takes %s", arg, name, form)
		}
		args[i], *s = name, of
	}
	return nil
}

func isResourceID(arg string) bool { return strings.HasPrefix(strings.ToLower(arg), "/subscriptions/") }

// parseResourceID splits the ARM id of a gallery, definition or version into its short name and its scope.
func parseResourceID(arg string) (string, scope, error) {
	id, err := armid.ParseID(arg)
	if err == nil && !id.Collection() && !id.Extension() && id.Group() != "" {
		parts, of := slices.Clone(id.Names()), scope{subscription: string(id.Subscription()), resourceGroup: id.Group(), fromID: true}
		switch strings.TrimPrefix(id.Type(), "Microsoft.Compute/") {
		case "galleries", "galleries/images", "galleries/images/versions", "galleries/images/channels":
			return strings.Join(parts, "/"), of, nil
		case "galleries/applications", "galleries/applications/versions", "galleries/applications/channels":
			parts[1] = "@" + parts[1]
			return strings.Join(parts, "/"), of, nil
		}
	}
	return "", scope{}, clierr.Usagef("%.300q: a resource id must have the form /subscriptions/ID/resourceGroups/GROUP"+
		"/providers/Microsoft.Compute/galleries/GALLERY[/images/IMAGE[/versions/VERSION]]", arg)
}

// groupID returns the ARM id of the selected resource group. Commands that call ARM build their paths on it.
func (s *scope) groupID(ctx context.Context, cl *client.Client) (string, error) {
	return resourceGroupID(ctx, cl, cmp.Or(s.resourceGroup, gallery.DefaultGroup))
}

func resourceGroupID(ctx context.Context, cl *client.Client, name string) (string, error) {
	group, err := gallery.ParseGroupName(name)
	if err != nil {
		return "", fmt.Errorf("resource group %.100q: %w", name, err)
	}
	sub, err := cl.SubscriptionID(ctx)
	return gallery.GroupRef{Subscription: sub, Group: group}.Scope(), err
}

// resolveBases returns the values of --base as short names. An empty list stays distinct from nil: it means no base.
func resolveBases(ctx context.Context, cl *client.Client, values []string) ([]string, error) {
	bases := slices.Clone(values)
	for i, base := range values {
		if isResourceID(base) {
			name, of, err := parseResourceID(base)
			if err != nil {
				return nil, fmt.Errorf("--base: %w", err)
			}
			sub, err := cl.SubscriptionID(ctx)
			if err != nil {
				return nil, err
			}
			if of.subscription != string(sub) {
				return nil, clierr.Usagef("--base: %q must be in the subscription of the new version, %s", base, sub)
			}
			bases[i] = name
		}
		if _, err := names(bases[i], 3); err != nil {
			return nil, fmt.Errorf("--base: %w", err)
		}
	}
	return bases, nil
}
