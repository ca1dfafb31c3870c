package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
)

// versionCommands manages versions and their retention.
type versionCommands struct{ *cli }

func (c versionCommands) versionCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "version", Short: "Manage image versions"}
	cmd.AddCommand(
		&cobra.Command{Use: "list GALLERY/IMAGE", Short: "List the versions of an image", Args: cobra.ExactArgs(1), RunE: c.callWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
			l, err := cl.Versions(cmd.Context(), n[0], n[1])
			if err != nil {
				return err
			}
			return c.print(l.Value, versionTable(l.Value...))
		})},
		c.versionShow(), publishCommands(c).versionCopy(), c.versionUpdate(), c.versionDelete(), c.versionRevoke(),
		c.versionListDeleted(), c.versionRestore(), c.versionPurge(),
	)
	return cmd
}

func (c versionCommands) versionShow() *cobra.Command {
	var region string
	cmd := &cobra.Command{Use: "show GALLERY/IMAGE/VERSION", Short: "Show a version; VERSION may be latest or a channel", Args: cobra.ExactArgs(1), RunE: c.callWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		return c.showVersion(cmd.Context(), cl, n, region)
	})}
	cmd.Flags().StringVar(&region, "region", "", "region in which to resolve latest or a channel")
	return cmd
}

func (c versionCommands) versionUpdate() *cobra.Command {
	var regions []string
	var exclude, allow, block bool
	var ifMatch, priority, wait string
	cmd := &cobra.Command{Use: "update GALLERY/IMAGE/VERSION", Short: "Change target regions, replica counts, flags, end of life, tags", Args: cobra.ExactArgs(1)}
	f := cmd.Flags()
	f.StringSliceVar(&regions, "regions", nil, "replace the target regions: REGION[=COUNT[=CLASS]],...; an omitted count or class is kept")
	f.BoolVar(&exclude, "exclude-from-latest", false, "skip this version when resolving latest")
	f.BoolVar(&allow, "allow-removal", false, "let this command remove regions that have completed replicas (=false clears a permission stored in the version)")
	f.BoolVar(&block, "block-deletion-before-end-of-life", false, "block deletion until the end-of-life date")
	f.StringVar(&priority, "priority", "", "replication priority: high, normal or low")
	f.String("end-of-life", "", "a date, an RFC 3339 time, or none")
	addTagFlags(cmd)
	f.StringVar(&ifMatch, "if-match", "", "fail with exit code 5 unless the version has this etag")
	dryRun := f.Bool("dry-run", false, dryRunHelp)
	f.StringVar(&wait, "wait", "none", "regions to wait for: local, a number, all or none")
	cmd.RunE = c.callWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		g, err := parseWait(wait)
		if err != nil {
			return err
		}
		var p v1.VersionPatch
		if f.Changed("regions") {
			t, err := targets(regions)
			if err != nil {
				return err
			}
			if err := g.check(v1.Version{Gallery: n[0], Image: n[1], Name: n[2], TargetRegions: t}); err != nil {
				return err
			}
			p.TargetRegions = &t
		} else if g.n > 0 {
			v, err := cl.Version(cmd.Context(), n[0], n[1], n[2], "")
			if err != nil {
				return err
			}
			if err := g.check(v); err != nil {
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
		edit, err := tagEdit(cmd)
		if err != nil {
			return err
		}
		if p.EndOfLife, err = changedEndOfLife(cmd); err != nil {
			return err
		}
		if *dryRun {
			return publishCommands(c).dryRunUpdate(cmd.Context(), cl, n, p)
		}
		var v v1.Version
		err = edit.Write(ifMatch, func() (map[string]string, string, error) {
			current, err := cl.Version(cmd.Context(), n[0], n[1], n[2], "")
			return current.Tags, current.ETag, err
		}, func(tags *map[string]string, ifMatch string) (err error) {
			p.Tags = tags
			v, err = cl.PatchVersion(cmd.Context(), n[0], n[1], n[2], p, client.Precondition{IfMatch: ifMatch})
			return err
		})
		if err != nil {
			return explainRemoval(err)
		}
		printWarnings(c.err, v.Warnings)
		return c.afterwards(cmd.Context(), cl, v, g)
	})
	return cmd
}

func date(s string) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return time.Time{}, clierr.Usagef("--end-of-life: %q: must be a date such as 2030-01-31 or RFC 3339", s)
}

func targetText(list []v1.TargetRegion) string {
	var out []string
	for _, r := range list {
		s := r.Name
		if r.ReplicaCount > 1 {
			s += fmt.Sprintf("=%d", r.ReplicaCount)
		}
		out = append(out, s)
	}
	return strings.Join(out, ",")
}
