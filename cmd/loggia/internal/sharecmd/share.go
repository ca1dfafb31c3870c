// Package sharecmd implements the commands that give others access to images: share, community, feed and url.
package sharecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// sharingUpdate is the body of POST share.
type sharingUpdate struct {
	Operation gallery.SharingOperation `json:"operationType"`
	Groups    []sharingGroup           `json:"groups,omitempty"`
	Community gallery.CommunityInfo    `json:"communityGalleryInfo,omitzero"`
}

type sharingGroup struct {
	Type string   `json:"type"`
	IDs  []string `json:"ids"`
}

// sharingProfile is a gallery's ARM sharing profile, plus the id that consumers use and its feeds.
type sharingProfile struct {
	UniqueID    string              `json:"uniqueId,omitempty"`
	Permissions gallery.SharingMode `json:"permissions"`
	Groups      []sharingGroup      `json:"groups,omitempty"`
	Community   struct {
		gallery.CommunityInfo
		Enabled     bool     `json:"communityGalleryEnabled"`
		PublicNames []string `json:"publicNames"`
	} `json:"communityGalleryInfo,omitzero"`
	Feeds []v1.Feed `json:"feeds,omitempty"`
}

func Share(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "share", Short: "Share galleries with subscriptions, tenants or everyone", GroupID: cli.GroupAccess}

	show := &cobra.Command{
		Use:     "show GALLERY",
		Short:   "Show who a gallery is shared with",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia share show prod",
	}
	show.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		g, err := cl.Gallery(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		return showSharing(cmd.Context(), env.UI, cl, g.ID)
	})

	cmd.AddCommand(show, shareReset(env), shareCommunity(env),
		shareRecipients(env, gallery.ShareAdd, "Share a gallery with subscriptions or tenants"),
		shareRecipients(env, gallery.ShareRemove, "Stop sharing a gallery with some subscriptions or tenants"),
		catalogCommand(env, gallery.SharedDirect, "share", "List the images that are shared with you"))
	return cmd
}

func shareRecipients(env *cli.Env, operation gallery.SharingOperation, short string) *cobra.Command {
	verb := strings.ToLower(string(operation))
	cmd := &cobra.Command{
		Use:     verb + " GALLERY [RECIPIENT...]",
		Short:   short,
		Long:    "A recipient is the name or id of a subscription or a tenant. If a name is both, use one of the flags.",
		Args:    cobra.MinimumNArgs(1),
		Example: "  loggia share " + verb + ` prod teamb "$SUBSCRIPTION_ID"`,
	}
	subscriptions := cmd.Flags().StringSlice("subscription-ids", nil,
		"the consumers' subscriptions, by id or, in your tenant, by name (at most 30 per gallery)")
	tenants := cmd.Flags().StringSlice("tenant-ids", nil,
		"the consumers' tenants, by id or, if you can list them, by name (at most 5 per gallery)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if len(*subscriptions)+len(*tenants)+len(args[1:]) == 0 {
			return clierr.Usagef("name a recipient, or give --subscription-ids or --tenant-ids")
		}
		if err := resolveRecipients(cmd.Context(), env.Conn, cl, *subscriptions, *tenants); err != nil {
			return err
		}
		groups := []sharingGroup{{"Subscriptions", *subscriptions}, {"AADTenants", *tenants}}
		if len(args) > 1 {
			groups = append(groups, sharingGroup{IDs: args[1:]}) // the cluster finds their type
		}
		return updateSharing(cmd.Context(), env, cl, args[0], sharingUpdate{Operation: operation, Groups: groups})
	})
	return cmd
}

// resolveRecipients replaces names with ids.
func resolveRecipients(ctx context.Context, conn *connection.Settings, cl *client.Client, subscriptions, tenants []string) (err error) {
	connect := func(subscription string) (*client.Client, error) {
		return conn.ClientIn(arm.Scope{Subscription: subscription})
	}
	for i, name := range subscriptions {
		if subscriptions[i], err = lookup.Subscription(ctx, name, connect); err != nil {
			return fmt.Errorf("--subscription-ids: %w", err)
		}
	}
	for i, name := range tenants {
		if tenants[i], err = lookup.Tenant(ctx, cl, name); err != nil {
			return fmt.Errorf("--tenant-ids: %w", err)
		}
	}
	return nil
}

func shareCommunity(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "community GALLERY",
		Short: "Share a gallery with every authenticated principal",
		Args:  cobra.ExactArgs(1),
		Example: "  loggia share community prod --prefix contoso --publisher-email images@example.org" +
			" --publisher-url https://example.org --eula https://example.org/terms",
	}
	var info gallery.CommunityInfo
	f := cmd.Flags()
	f.StringVar(&info.Prefix, "prefix", "", "start of the public name: 5 to 16 letters and digits (required)")
	f.StringVar(&info.PublisherContact, "publisher-email", "", "public contact address (required)")
	f.StringVar(&info.PublisherURI, "publisher-url", "", "public web site (required)")
	f.StringVar(&info.EULA, "eula", "", "legal agreement, as text or URL (required)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if err := info.Validate(); err != nil {
			const at = "properties.sharingProfile.communityGalleryInfo."
			text := strings.NewReplacer(at+"publicNamePrefix", "--prefix", at+"publisherContact", "--publisher-email",
				at+"publisherUri", "--publisher-url", at+"eula", "--eula").Replace(err.Error())
			if flag, rest, _ := strings.Cut(text, ": "); strings.HasPrefix(rest, flag) {
				text = rest // a list of several errors repeats the first field
			}
			return clierr.Usage(errors.New(text))
		}
		return updateSharing(cmd.Context(), env, cl, args[0], sharingUpdate{Operation: gallery.ShareEnableCommunity, Community: info})
	})
	return cmd
}

// sharedGallery is a gallery whose sharing the caller wants to change.
type sharedGallery struct {
	id       string
	readable bool
}

func findGallery(ctx context.Context, env *cli.Env, cl *client.Client, name string) (sharedGallery, error) {
	if _, err := gallery.ParseGalleryName(name); err != nil {
		return sharedGallery{}, fmt.Errorf("gallery %.100q: %w", name, err)
	}
	g, err := cl.Gallery(ctx, name)
	readable := err == nil
	if errors.Is(err, gallery.ErrForbidden) { // a Sharing Admin may share but not read
		g.ID, err = env.Conn.Scope.GroupID(ctx, cl)
		g.ID += "/providers/Microsoft.Compute/galleries/" + name
	}
	return sharedGallery{id: g.ID, readable: readable}, err
}

func updateSharing(ctx context.Context, env *cli.Env, cl *client.Client, name string, update sharingUpdate) error {
	g, err := findGallery(ctx, env, cl, name)
	if err != nil {
		return err
	}
	return g.update(ctx, env.UI, cl, update)
}

func (g sharedGallery) update(ctx context.Context, ui *output.Printer, cl *client.Client, update sharingUpdate) error {
	request := client.ARMRequest{Method: http.MethodPost, Path: g.id + "/share", APIVersion: arm.SharingAPIVersion, Body: update}
	if _, err := cl.ARM(ctx, request, nil); err != nil {
		return err
	}
	if !g.readable {
		return nil
	}
	return showSharing(ctx, ui, cl, g.id)
}

func showSharing(ctx context.Context, ui *output.Printer, cl *client.Client, id string) error {
	var g struct {
		Properties struct {
			Identifier     struct{ UniqueName string }
			SharingProfile sharingProfile
		}
	}
	request := client.ARMRequest{Path: id, APIVersion: arm.SharingAPIVersion, Query: url.Values{"$expand": {"SharingProfile/Groups"}}}
	if _, err := cl.ARM(ctx, request, &g); err != nil {
		return err
	}

	p := g.Properties.SharingProfile
	p.Permissions = cmp.Or(p.Permissions, gallery.SharingPrivate)
	var err error
	if p.Feeds, err = describe.GalleryFeeds(ctx, cl, id); err != nil {
		return err
	}

	var t output.Table
	t.Add("Permissions:", permissionsText(p.Permissions, p.Feeds))
	t.Detail("Feeds", describe.FeedLines(p.Feeds)...)
	directory := describe.Labels(ctx, ui, cl, lookup.Directory)
	for _, group := range p.Groups {
		p.UniqueID = "/SharedGalleries/" + g.Properties.Identifier.UniqueName
		var recipients []string
		for _, id := range group.IDs {
			if name := directory[id]; name != "" {
				id += " (" + name + ")"
			}
			recipients = append(recipients, id)
		}
		t.Detail(strings.TrimPrefix(group.Type, "AAD"), recipients...)
	}
	if p.Community.Enabled && len(p.Community.PublicNames) > 0 {
		p.UniqueID = "/CommunityGalleries/" + p.Community.PublicNames[0]
		t.Add("Publisher:", p.Community.PublisherContact+", "+p.Community.PublisherURI)
		t.Add("Legal agreement:", p.Community.EULA)
	}

	noID := "none (not shared)"
	if len(p.Feeds) > 0 {
		noID = "none (shared only through feeds)"
	}
	t.Add("Id for consumers:", cmp.Or(p.UniqueID, noID))
	return ui.Print(p, t)
}

// permissionsText is the sharing mode, unless that would call a gallery private that anyone can read.
func permissionsText(mode gallery.SharingMode, feeds []v1.Feed) string {
	switch {
	case !slices.ContainsFunc(feeds, func(f v1.Feed) bool { return f.Anonymous }):
		return string(mode)
	case mode == gallery.SharingPrivate:
		return "Open to anyone through an anonymous feed"
	}
	return string(mode) + ", and open to anyone through an anonymous feed"
}
