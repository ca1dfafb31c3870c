package sharecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/output"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Feed(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "feed",
		GroupID: cli.GroupImages,
		Short:   "Serve a gallery as files, an OCI registry and simplestreams",
		Long: `A feed is a read-only view of one gallery for Proxmox, Harvester, OpenStack, KubeVirt, Incus and other platforms.
Every node serves it from its own region, at addresses that do not expire.`,
		Example: "  loggia feed create golden --gallery golden",
	}
	cmd.AddCommand(feedCreate(env), feedList(env), feedShow(env), feedRotate(env), feedDelete(env))
	return cmd
}

func feedCreate(env *cli.Env) *cobra.Command {
	var request v1.FeedRequest
	cmd := &cobra.Command{
		Use:   "create NAME --gallery GALLERY",
		Short: "Create a feed",
		Args:  cobra.ExactArgs(1),
		Long: `Create a feed and print its addresses and its secret. You need the right to share the gallery.
For a private feed you must also be able to read its images, because its secret reads them all, decrypted.

NAME has lower-case letters and digits, joined by '-' or '_'. A version is listed once its digests are computed.`,
		Example: `  loggia feed create golden --gallery golden
  loggia feed create public --gallery golden --image debian --anonymous`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	f := cmd.Flags()
	f.StringVar(&request.Gallery, "gallery", "", "the gallery to serve (required)")
	f.StringSliceVar(&request.Images, "image", nil, "serve only these images (default: all, including future ones)")
	f.BoolVar(&request.Anonymous, "anonymous", false, "let anyone who can reach a node read it; omits encrypted versions")
	f.BoolVar(&request.Gzip, "gzip", false, "compress downloads for clients that ask for gzip alone; costs CPU time")
	_ = cmd.RegisterFlagCompletionFunc("gallery", complete.With(env.Conn, complete.Path(1))) // fails only for an unknown flag
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		request.Name = args[0]
		if request.Gallery == "" {
			return clierr.Usagef("--gallery is required; see loggia gallery list")
		}
		feed, err := cl.CreateFeed(cmd.Context(), request)
		return printFeed(env.UI, feed, err)
	})
	return cmd
}

func feedList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List your tenant's feeds",
		Args:    cobra.NoArgs,
		Example: "  loggia feed list",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			feeds, err := cl.Feeds(cmd.Context())
			if err != nil {
				return err
			}
			t := output.Table{Head: []string{"NAME", "GALLERY", "IMAGES", "ACCESS", "VERSIONS"}}
			for _, f := range feeds.Value {
				t.Add(f.Name, f.Gallery, feedImages(f), feedAccess(f), feedVersions(f))
			}
			return env.UI.Print(feeds.Value, t)
		}),
	}
}

func feedShow(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:               "show NAME",
		Short:             "Show a feed's addresses, and its secret if you may share and read its images",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: complete.With(env.Conn, feedNames),
		Example:           "  loggia feed show golden -o json",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			feed, err := cl.Feed(cmd.Context(), args[0])
			return printFeed(env.UI, feed, err)
		}),
	}
}

func feedRotate(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:               "rotate NAME",
		Short:             "Replace a feed's secret and simplestreams URL, and stop the downloads that use them",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: complete.With(env.Conn, feedNames),
		Example:           "  loggia feed rotate golden",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			feed, err := cl.RotateFeed(cmd.Context(), args[0])
			return printFeed(env.UI, feed, err)
		}),
	}
}

func feedDelete(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:               "delete NAME",
		Aliases:           []string{"remove"},
		Short:             "Delete a feed and stop its downloads",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: complete.With(env.Conn, feedNames),
		Example:           "  loggia feed delete golden",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			return cl.DeleteFeed(cmd.Context(), args[0])
		}),
	}
}

func feedNames(ctx context.Context, cl *client.Client, _ string) (names []string) {
	feeds, _ := cl.Feeds(ctx) // completion has no way to show an error
	for _, f := range feeds.Value {
		names = append(names, f.Name)
	}
	return names
}

func printFeed(ui *output.Printer, f v1.Feed, err error) error {
	if err != nil {
		return err
	}
	if f.Secret != "" {
		ui.ProtectOutput()
	}
	return ui.Print(f, output.Table{Rows: [][]string{
		{"name", f.Name}, {"gallery", f.Gallery}, {"images", feedImages(f)}, {"access", feedAccess(f)},
		{"gzip", fmt.Sprint(f.Gzip)}, {"versions", feedVersions(f)},
		{"files", f.FilesURL}, {"registry", f.Registry}, {"simplestreams", printable.Dash(f.SimplestreamsURL)},
		{"secret", printable.Dash(f.Secret)},
	}})
}

func feedImages(f v1.Feed) string {
	if len(f.Images) == 0 {
		return "all"
	}
	return strings.Join(f.Images, ",")
}

func feedAccess(f v1.Feed) string {
	if f.Anonymous {
		return "anonymous"
	}
	return "private"
}

func feedVersions(f v1.Feed) string {
	text := fmt.Sprintf("%d ready", f.Versions)
	if f.PendingVersions > 0 {
		text += fmt.Sprintf(", %d waiting for digests", f.PendingVersions)
	}
	if f.Failure != "" {
		text += "; failed: " + f.Failure
	}
	return text
}
