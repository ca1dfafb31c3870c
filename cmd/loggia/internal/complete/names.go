package complete

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/contexts"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
)

// pathForm describes an argument of the form GALLERY[/IMAGE[/VERSION]].
type pathForm struct {
	min, max     int  // numbers of parts
	images, apps bool // what the second part may be
	bareApps     bool // applications are written without @
	onlyChannels bool // the third part
	alsoSlash    bool // propose a gallery both as it is and with a slash
}

// Path proposes the next part of a GALLERY/IMAGE/VERSION name with the given number of parts.
func Path(parts int) source { return pathForm{min: parts, max: parts, images: true, apps: true}.words }

func (p pathForm) words(ctx context.Context, cl *client.Client, typed string) (out []string) {
	have := strings.Split(typed, "/")
	have = have[:len(have)-1]
	if len(have) >= p.max {
		return nil
	}
	for _, name := range p.children(ctx, cl, have) {
		name = strings.Join(append(have, name), "/")
		if len(have)+1 < p.min {
			name += "/"
		}
		out = append(out, name)
		if p.alsoSlash && len(have) == 0 {
			out = append(out, name+"/")
		}
	}
	return out
}

func (p pathForm) children(ctx context.Context, cl *client.Client, parent []string) (names []string) {
	switch len(parent) {
	case 0:
		galleries, _ := cl.Galleries(ctx)
		return pluck(galleries.Value, func(g v1.Gallery) string { return g.Name })
	case 1:
		for _, name := range lookup.Definitions(ctx, cl, parent[0]) {
			switch bare, isApp := strings.CutPrefix(name, "@"); {
			case isApp && p.bareApps:
				names = append(names, bare)
			case isApp && p.apps, !isApp && p.images:
				names = append(names, name)
			}
		}
		return names
	}

	g := parent[0]
	image := parent[1]
	if p.bareApps {
		image = "@" + strings.TrimPrefix(image, "@")
	}

	if !p.onlyChannels {
		versions, _ := cl.Versions(ctx, g, image)
		names = pluck(versions.Value, func(v v1.Version) string { return v.Name })
		if len(names) > 0 {
			names = append(names, "latest")
		}
	}

	channels, _ := cl.Channels(ctx, g, image)
	return append(names, pluck(channels.Value, func(c v1.Channel) string { return c.Name })...)
}

func pluck[T any](items []T, name func(T) string) (names []string) {
	for _, item := range items {
		names = append(names, name(item))
	}
	return names
}

// listOf proposes the next item of A,B=2,...
func listOf(items source) source {
	return func(ctx context.Context, cl *client.Client, typed string) (out []string) {
		before := typed[:strings.LastIndexByte(typed, ',')+1]
		for _, item := range items(ctx, cl, "") {
			if !strings.Contains(","+before, ","+item+",") && !strings.Contains(","+before, ","+item+"=") {
				out = append(out, before+item)
			}
		}
		return out
	}
}

// versionsOf proposes the versions and channels of the image in GALLERY/IMAGE[/...].
func versionsOf(name string) source {
	return func(ctx context.Context, cl *client.Client, _ string) []string {
		if parts := strings.Split(name, "/"); len(parts) >= 2 {
			return pathForm{}.children(ctx, cl, parts[:2])
		}
		return nil
	}
}

func secretsOf(principal string) source {
	return func(ctx context.Context, cl *client.Client, _ string) (names []string) {
		p, _ := cl.Principal(ctx, principal)
		return pluck(p.Secrets, func(s v1.Secret) string { return lookup.Names{s.ID: s.Name}.Label(s.ID) })
	}
}

func keysOf(principal string) source {
	return func(ctx context.Context, cl *client.Client, _ string) []string {
		p, _ := cl.Principal(ctx, principal)
		return p.Keys
	}
}

func principalNames(kind gallery.PrincipalKind) source {
	return func(ctx context.Context, cl *client.Client, _ string) []string {
		principals, _ := cl.Principals(ctx, string(kind))
		return pluck(principals.Value, func(p v1.Principal) string {
			if p.UserName != "" { // the display name of an external user does not identify it
				return p.UserName
			}
			return p.Name
		})
	}
}

func knownRegions(ctx context.Context, cl *client.Client, _ string) []string {
	regions, _ := cl.Regions(ctx)
	return pluck(regions.Value, func(r v1.Region) string { return r.Name })
}

func storeNames(ctx context.Context, cl *client.Client, _ string) []string {
	stores, _ := cl.Stores(ctx, "")
	return pluck(stores.Value, func(s v1.StoreStatus) string { return s.Region + "/" + s.Name })
}

func nodeIDs(ctx context.Context, cl *client.Client, _ string) []string {
	members, _ := cl.Members(ctx)
	return pluck(members.Value, func(m v1.Member) string { return m.ID })
}

func roleNames(ctx context.Context, cl *client.Client, _ string) []string {
	roles, _ := cl.Roles(ctx)
	return pluck(roles.Value, func(r v1.Role) string { return r.Name })
}

func tokenNames(ctx context.Context, cl *client.Client, _ string) []string {
	tokens, _ := cl.Tokens(ctx)
	return pluck(tokens.Value, func(t v1.Token) string { return t.Name })
}

func tenantNames(ctx context.Context, cl *client.Client, _ string) []string {
	tenants, _ := lookup.Tenants(ctx, cl)
	return pluck(tenants, func(t v1.Tenant) string { return t.Name })
}

func subscriptionNames(ctx context.Context, cl *client.Client, _ string) []string {
	subscriptions, _ := lookup.Subscriptions(ctx, cl)
	return pluck(subscriptions, func(s v1.Subscription) string { return s.Name })
}

func quotaNames(context.Context, *client.Client, string) []string {
	return pluck(gallery.QuotaTypes(), func(t gallery.QuotaType) string { return string(t.Name) })
}

// armNames lists the names in an ARM collection.
func armNames(ctx context.Context, cl *client.Client, path, apiVersion string) []string {
	type resource struct{ Name string }
	all, _ := client.ARMList[resource](ctx, cl, client.ARMRequest{Method: http.MethodGet, Path: path, APIVersion: apiVersion})
	return pluck(all, func(r resource) string { return r.Name })
}

// inSubscription proposes the names in an ARM collection of the selected subscription.
func inSubscription(collection, apiVersion string) source {
	return func(ctx context.Context, cl *client.Client, _ string) []string {
		sub, err := cl.SubscriptionID(ctx)
		if err != nil {
			return nil
		}
		return armNames(ctx, cl, sub.Scope()+collection, apiVersion)
	}
}

var resourceGroupNames = inSubscription("/resourceGroups", arm.ResourcesAPIVersion)

// inGroup proposes the names in an ARM collection of the selected resource group.
func inGroup(conn *connection.Settings, collection, apiVersion string) source {
	return func(ctx context.Context, cl *client.Client, _ string) []string {
		group, err := conn.Scope.GroupID(ctx, cl)
		if err != nil {
			return nil
		}
		return armNames(ctx, cl, group+collection, apiVersion)
	}
}

func encryptionSetNames(conn *connection.Settings) source {
	return inGroup(conn, "/providers/Microsoft.Compute/diskEncryptionSets", arm.EncryptionSetAPIVersion)
}

// namesOfKind proposes the NAME of what a command's parent manages.
func namesOfKind(conn *connection.Settings, cmd *cobra.Command) source {
	switch cmd.Parent().Name() {
	case "encryption-set":
		return encryptionSetNames(conn)
	case "deployment":
		return inGroup(conn, "/providers/"+gallery.DeploymentType, arm.ResourcesAPIVersion)
	case "lock":
		return inSubscription(arm.LocksPath, arm.LockAPIVersion)
	case "export":
		return func(ctx context.Context, cl *client.Client, _ string) []string {
			request, _ := input.DiagnosticRequest(cmd, cl, http.MethodGet, nil)
			return armNames(ctx, cl, request.Path, request.APIVersion)
		}
	case "issuer":
		return func(ctx context.Context, cl *client.Client, _ string) []string {
			issuers, _ := cl.Issuers(ctx)
			return pluck(issuers.Value, func(i v1.Issuer) string { return i.Name })
		}
	}
	return nil
}

// Contexts completes the name of a saved context.
func Contexts(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	file, _ := contexts.Read() // an unreadable file offers no names
	return slices.Sorted(maps.Keys(file.Contexts)), cobra.ShellCompDirectiveNoFileComp
}
