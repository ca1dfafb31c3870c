package sharecmd

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

func URL(env *cli.Env) *cobra.Command {
	var request v1.DownloadURLRequest
	var ttl time.Duration
	cmd := &cobra.Command{
		Use:     "url GALLERY/IMAGE/VERSION",
		GroupID: cli.GroupImages,
		Args:    cobra.ExactArgs(1),
		Short:   "Print an expiring download URL that needs no token",
		Long: `Print an HTTPS URL from which anyone can download one disk until the URL expires or is revoked.
If VERSION is latest or a channel, the URL stays on the version that it names now.

The URL goes to standard output. With --output json you also get the URL of its SHA-256.`,
		Example: `  loggia url prod/debian/latest --format qcow2 --ttl 4h`,
	}
	f := cmd.Flags()
	f.StringVar(&request.Format, "format", "raw", "raw, qcow2 or vhd (fixed)")
	f.StringVar(&request.Disk, "disk", "", "os, or the LUN of a data disk (default: os)")
	f.DurationVar(&ttl, "ttl", gallery.DefaultDownloadTTL, "how long the URL is valid, from 1s to 7d")
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		switch {
		case ttl < time.Second || ttl > gallery.MaxDownloadTTL:
			return clierr.Usagef("--ttl %s: must be between 1s and 7d", textinput.FormatDuration(ttl))
		case !slices.Contains([]string{"raw", "qcow2", "vhd"}, request.Format):
			return clierr.Usagef("--format %q: must be raw, qcow2 or vhd; loggia pull writes other formats", request.Format)
		}
		request.TTLSeconds = int64(ttl / time.Second)
		u, err := cl.CreateDownloadURL(cmd.Context(), n[0], n[1], n[2], request)
		if err != nil {
			return err
		}
		if env.UI.PrintsTables() {
			// The checksum URL has the same signature, and standard error often ends up in logs.
			fmt.Fprintf(env.UI.Err, "version %s, id %s, expires %s; for the SHA-256, insert .sha256 before the ?\n",
				u.Version, u.ID, printable.Time(u.Expires))
		}
		return env.UI.PrintSecret(u, output.Table{Rows: [][]string{{u.URL}}})
	})
	cmd.AddCommand(urlList(env), urlRevoke(env))
	return cmd
}

func urlList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list GALLERY/IMAGE/VERSION",
		Args:    cobra.ExactArgs(1),
		Short:   "List your unexpired URLs of a version, or everyone's if you may write it",
		Example: `  loggia url list prod/debian/1.0.0`,
		RunE: env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
			urls, err := cl.DownloadURLs(cmd.Context(), n[0], n[1], n[2])
			if err != nil {
				return err
			}
			t := output.Table{Head: []string{"ID", "FILE", "CREATED BY", "EXPIRES"}}
			for _, u := range urls.Value {
				t.Add(u.ID, u.File, u.CreatedBy, printable.Time(u.Expires))
			}
			return env.UI.Print(urls.Value, t)
		}),
	}
}

var urlVersion = regexp.MustCompile(`/versions/([^/]+)/disks/[^/]+/content/[^/]+$`)

func urlRevoke(env *cli.Env) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "revoke GALLERY/IMAGE/VERSION [ID|URL]",
		Args:  cobra.RangeArgs(1, 2),
		Short: "Revoke download URLs and stop their running downloads",
		Example: `  loggia url revoke prod/debian/1.0.0 "$URL"
  loggia url revoke prod/debian/1.0.0 --all`,
	}
	cmd.Flags().BoolVar(&all, "all", false, "revoke every URL that loggia url list shows")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := param.SplitName(args[0], 3)
		switch {
		case err != nil:
			return err
		case all == (len(args) == 2):
			return clierr.Usagef("give either an id or URL, or --all")
		case all:
			return cl.RevokeDownloadURLs(cmd.Context(), n[0], n[1], n[2])
		}

		id := args[1]
		if path, signature, ok := strings.Cut(id, "?"+v1.SignatureParam+"="); ok {
			id, _, _ = strings.Cut(signature, ".")
			if pinned := urlVersion.FindStringSubmatch(path); pinned != nil && param.InvalidVersion(n[2]) {
				n[2] = pinned[1] // latest or the channel may have moved since the URL was created
			}
		}
		if !gallery.ValidID(id) {
			return clierr.Usagef("%.80q: must be a download URL or an id from loggia url list", id)
		}

		return cl.RevokeDownloadURL(cmd.Context(), n[0], n[1], n[2], id)
	})
	return cmd
}
