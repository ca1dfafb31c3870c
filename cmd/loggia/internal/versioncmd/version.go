// Package versioncmd implements the commands that manage existing versions: version, diff, channel, retention, sign and signature.
package versioncmd

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/publishcmd"
	"loggia/cmd/loggia/internal/statuscmd"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
)

func Version(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "version", Short: "Manage image versions"}
	cmd.AddCommand(
		versionList(env), versionShow(env), publishcmd.VersionCopy(env), versionUpdate(env), versionDelete(env), versionRevoke(env),
		versionListDeleted(env), versionRestore(env), versionPurge(env), versionDeleteBootHint(env),
	)
	return cmd
}

func versionShow(env *cli.Env) *cobra.Command {
	var region string
	cmd := &cobra.Command{
		Use:   "show GALLERY/IMAGE/VERSION",
		Short: "Show a version; VERSION may be latest or a channel",
		Args:  cobra.ExactArgs(1),
		RunE: env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
			return describe.ShowVersion(cmd.Context(), env.UI, cl, n, region)
		}),
	}
	cmd.Flags().StringVar(&region, "region", "", "region in which to resolve latest or a channel")
	return cmd
}

func versionUpdate(env *cli.Env) *cobra.Command {
	var regions []string
	var exclude, allow, block bool
	var ifMatch, priority, wait string
	cmd := &cobra.Command{
		Use:   "update GALLERY/IMAGE/VERSION",
		Short: "Change target regions, replica counts, flags, end of life, tags",
		Args:  cobra.ExactArgs(1),
	}

	f := cmd.Flags()
	f.StringSliceVar(&regions, "regions", nil, "replace the target regions: REGION[=COUNT[=CLASS]],...; an omitted count or class is kept")
	f.BoolVar(&exclude, "exclude-from-latest", false, "skip this version when resolving latest, in all regions (=false includes it in all)")
	f.BoolVar(&allow, "allow-removal", false,
		"let this command remove regions that have completed replicas (=false clears a permission stored in the version)")
	f.BoolVar(&block, "block-deletion-before-end-of-life", false, "block deletion until the end-of-life date")
	f.StringVar(&priority, "priority", "", "replication priority: high, normal or low")
	f.String("end-of-life", "", "a date, an RFC 3339 time, or none")
	input.AddTagFlags(cmd)
	f.StringVar(&ifMatch, "if-match", "", "fail with exit code 5 unless the version has this etag")
	dryRun := f.Bool("dry-run", false, publishcmd.DryRunHelp)
	f.StringVar(&wait, "wait", "none", "regions to wait for: local, a number, all or none")

	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		g, err := statuscmd.ParseWait(wait)
		if err != nil {
			return err
		}

		var p v1.VersionPatch
		if f.Changed("regions") {
			t, err := param.ParseRegions(regions)
			if err != nil {
				return err
			}
			if err := g.Check(v1.Version{Gallery: n[0], Image: n[1], Name: n[2], TargetRegions: t}); err != nil {
				return err
			}
			p.TargetRegions, g.Named = &t, t
		} else if g.Count > 0 {
			v, err := cl.Version(cmd.Context(), n[0], n[1], n[2], "")
			if err != nil {
				return err
			}
			if err := g.Check(v); err != nil {
				return err
			}
		}

		if f.Changed("exclude-from-latest") {
			p.ExcludeFromLatest = &exclude
		}
		if f.Changed("priority") {
			p.Priority = &priority
		}
		p.AllowRemoval = allow
		if f.Changed("allow-removal") && !allow {
			p.AllowDeletionOfReplicas = &allow
		}
		if f.Changed("block-deletion-before-end-of-life") {
			p.BlockDeletionBeforeEOL = &block
		}
		edit, err := input.TagEdit(cmd)
		if err != nil {
			return err
		}
		if p.EndOfLife, err = input.ChangedEndOfLife(cmd); err != nil {
			return err
		}

		var v v1.Version
		write := func(ctx context.Context) error {
			return edit.Write(ifMatch, func() (map[string]string, string, error) {
				current, err := cl.Version(ctx, n[0], n[1], n[2], "")
				return current.Tags, current.ETag, err
			}, func(tags *map[string]string, ifMatch string) (err error) {
				p.Tags = tags
				v, err = cl.PatchVersion(ctx, n[0], n[1], n[2], p, client.Precondition{IfMatch: ifMatch})
				return err
			})
		}
		if *dryRun {
			return publishcmd.DryRunUpdate(cmd.Context(), env.UI, cl, n, p,
				func(ctx context.Context) error { return explainRemoval(write(ctx)) })
		}

		err = write(cmd.Context())
		if err == nil && p.ExcludeFromLatest != nil {
			v, err = alignRegionalFlags(cmd.Context(), cl, v)
		}
		if err != nil {
			return explainRemoval(err)
		}

		return statuscmd.WaitAndPrint(cmd.Context(), env.UI, cl, v, g)
	})
	return cmd
}

// explainRemoval points to --allow-removal where the server's error points to the ARM field.
func explainRemoval(err error) error {
	if !errors.Is(err, gallery.ErrNotAllowed) {
		return err
	}
	flags := strings.NewReplacer("version.put ", "", "properties.publishingProfile.targetRegions", "--regions",
		"set safetyProfile.allowDeletionOfReplicatedLocations", "add --allow-removal")
	return &gallery.Error{Kind: gallery.KindOf(err), Message: flags.Replace(err.Error())}
}
