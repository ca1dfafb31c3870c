package sharecmd

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/azure/armid"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Community(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "community", Short: "Browse, report and moderate community images", GroupID: cli.GroupImages}
	dismiss := &cobra.Command{
		Use:     "dismiss ID",
		Short:   "Delete the reports about a version and lift its quarantine (operators)",
		Args:    cobra.ExactArgs(1),
		Example: `  loggia community dismiss "$VERSION_ID"`,
	}
	dismiss.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ref, err := communityVersion(args[0])
		if err != nil {
			return err
		}
		return cl.DismissReports(cmd.Context(), ref)
	})
	cmd.AddCommand(dismiss, communityReports(env),
		catalogCommand(env, gallery.SharedCommunity, "community", "List the latest version of each community image"),
		violationCommand(env, "report", "Report a version to the operators", (*client.Client).ReportVersion),
		violationCommand(env, "quarantine", "Hide a version from consumers (operators)", (*client.Client).Quarantine))
	return cmd
}

func catalogCommand(env *cli.Env, kind gallery.SharedKind, parent, short string) *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: short, Args: cobra.NoArgs, Example: "  loggia " + parent + " list --region west"}
	region := cmd.Flags().String("region", "", "only what is available in this region (default: all regions)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		catalog, err := cl.Catalog(cmd.Context(), kind, *region)
		if err != nil {
			return err
		}
		t := output.Table{Head: []string{"ID", "RELEASED AS", "OS", "REGIONS", "PUBLISHER"}}
		if kind == gallery.SharedCommunity {
			t.Head = append(t.Head, "LEGAL AGREEMENT")
		}
		for _, i := range catalog.Value {
			row := []string{i.Latest.ID, releaseNames(i.Latest), i.OSType + " " + i.Architecture,
				describe.TargetText(i.Latest.TargetRegions), cmp.Or(i.PublisherContact, i.Publisher), i.EULA}
			t.Add(row[:len(t.Head)]...)
		}
		return env.UI.Print(catalog.Value, t)
	})
	return cmd
}

// releaseNames lists the names that resolve to a version.
func releaseNames(v v1.Version) string {
	var names []string
	if len(v.LatestIn) > 0 {
		names = append(names, "latest")
	}
	for _, c := range v.Channels {
		names = append(names, c.Name)
	}
	return strings.Join(names, ",")
}

func violationCommand(env *cli.Env, verb, short string,
	send func(*client.Client, context.Context, gallery.SharedRef, v1.Violation) error) *cobra.Command {
	cmd := &cobra.Command{
		Use:     verb + " ID",
		Short:   short,
		Args:    cobra.ExactArgs(1),
		Example: "  loggia community " + verb + ` "$VERSION_ID" --category ImageFlaggedUnsafe --details "Contains malware"`,
	}
	var v gallery.Violation
	cmd.Flags().StringVar(&v.Category, "category", "Other", "ImageFlaggedUnsafe, CopyrightValidation, IpTheft or Other")
	cmd.Flags().StringVar(&v.Details, "details", "", "description of the problem, at most 1024 bytes (required)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		ref, err := communityVersion(args[0])
		if err != nil {
			return err
		}
		if err := v.Validate(); err != nil {
			return clierr.Usage(errors.New("--" + err.Error())) // the fields are named like the flags
		}
		return send(cl, cmd.Context(), ref, v1.Violation(v))
	})
	return cmd
}

func communityReports(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "reports",
		Short:   "List reported and quarantined versions (operators)",
		Args:    cobra.NoArgs,
		Example: "  loggia community reports",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		versions, err := cl.Reports(cmd.Context())
		if err != nil {
			return err
		}
		t := output.Table{Head: []string{"ID", "EVENT", "TIME", "BY", "CATEGORY", "DETAILS"}}
		for _, v := range versions.Value {
			for _, r := range v.Reports {
				t.Add(v.ID, "reported", printable.Time(r.Time), r.By, r.Category, r.Details)
			}
			if q := v.Quarantine; q != nil {
				t.Add(v.ID, "quarantined", printable.Time(q.Time), q.By, q.Category, q.Details)
			}
		}
		return env.UI.Print(versions.Value, t)
	})
	return cmd
}

func communityVersion(id string) (gallery.SharedRef, error) {
	ref, ok := armid.ParseShared(id)
	if !ok || ref.Gallery.Kind != gallery.SharedCommunity || ref.Image == "" {
		return ref, clierr.Usagef(
			"%.300q must have the form /CommunityGalleries/NAME/Images/IMAGE/Versions/VERSION; see `loggia community list`", id)
	}
	ref.Version = cmp.Or(ref.Version, "latest")
	return ref, nil
}
