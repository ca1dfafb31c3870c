package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/printable"
)

// publishOptions holds the flags of the commands that create a version.
type publishOptions struct {
	regions  []string
	disks    []string // LUN=FILE
	image    imageFlags
	base     []string
	wait     string
	location string
	tag      []string
	sha256   bool
	exclude  bool
	fresh    bool
	dryRun   bool
	priority string

	noDefaults bool
}

// addFlags adds the flags that all commands that create an image version have.
func (o *publishOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&o.regions, "regions", nil,
		"target regions as REGION[=COUNT[=CLASS]],... (default: the image's default regions, or the home region)")
	f.BoolVar(&o.noDefaults, "no-defaults", false, "ignore the image's default regions and default encryption set")
	f.StringVar(&o.wait, "wait", "all", "regions to wait for: local, a number, all or none")
	f.BoolVar(&o.exclude, "exclude-from-latest", false, "skip this version when resolving latest")
	f.String("encryption-set", "", "encrypt the disks in all regions with this encryption set (name or resource id)")
}

// publishCommands creates versions and snapshots.
type publishCommands struct{ *cli }

func (c publishCommands) publishCommand() *cobra.Command {
	var o publishOptions
	cmd := &cobra.Command{Use: "publish FILE GALLERY/IMAGE/VERSION", Short: "Publish a disk image as a version", Args: cobra.ExactArgs(2),
		Long: `Publish a disk image as a version and wait until it is replicated. Only data that the base versions lack
is sent. A missing gallery or image definition is created (Linux, Generalized, V2, x64); create it first
for other settings. The image's defaults (loggia image update) apply where flags are absent.

` + imageFormatsHelp + ` Use - to read standard input.
An OVA with several disks becomes an OS disk and data disks.

Run the same command again to resume an interrupted publish. Interrupting the wait does not stop replication.`}
	f := cmd.Flags()
	o.addFlags(cmd)
	f.StringSliceVar(&o.disks, "data-disk", nil, "data disk as LUN=FILE (repeatable)")
	o.image.add(cmd)
	f.StringSliceVar(&o.base, "base", nil, "versions to deduplicate against, or \"\" for none (default: the image's 3 newest versions)")
	f.StringVar(&o.location, "location", "", "home region (default: the connected node's region)")
	f.StringSliceVar(&o.tag, "tag", nil, "KEY=VALUE")
	f.BoolVar(&o.sha256, "sha256", false, "also compute and store the SHA-256 of each raw disk (slower)")
	f.StringVar(&o.priority, "priority", "", "replication priority: high, normal or low (default: normal)")
	f.BoolVar(&o.dryRun, "dry-run", false, dryRunHelp)
	f.BoolVar(&o.fresh, "fresh", false, "start from scratch instead of resuming an interrupted publish")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := names(args[1], 3)
		if err != nil {
			return err
		}
		request, goal, err := c.request(cmd, cl, n, o)
		if err != nil {
			return err
		}
		if request.Sources, err = c.openSources(cmd.Context(), args[0], o); err != nil {
			return err
		}
		defer closeSources(request.Sources)
		if !o.dryRun {
			return c.publishAndWait(cmd.Context(), cl, request, goal)
		}
		estimate, err := c.publisher(cl).Estimate(cmd.Context(), request)
		if err != nil {
			return err
		}
		return c.printEstimate(estimate)
	})
	return cmd
}

func (c publishCommands) publisher(cl *client.Client) publish.Publisher {
	created := func(message string) { fmt.Fprintln(c.err, printable.Line(message)) }
	return publish.Publisher{Client: cl, Warn: c.warn, Created: created, Track: func(name, path string) publish.Tracker {
		return uploadBar{board: newBoard(c.err), out: c.err, name: name, path: path, started: time.Now()}
	}}
}

// request turns the flags into a request for the version n, without sources, and the goal of --wait.
func (c publishCommands) request(cmd *cobra.Command, cl *client.Client, n []string, o publishOptions) (r publish.Request, g goal, err error) {
	v := v1.Version{Gallery: n[0], Image: n[1], Name: n[2], Location: o.location, ExcludeFromLatest: o.exclude, Priority: o.priority}
	if _, err = gallery.ParseVersion(v.Name); err != nil {
		return r, g, err
	}
	if v.TargetRegions, err = targets(o.regions); err != nil {
		return r, g, err
	}
	if v.Tags, err = tags(o.tag); err != nil {
		return r, g, err
	}
	if g, err = parseWait(o.wait); err != nil {
		return r, g, err
	}
	if cmd.Flag("encryption-set") != nil {
		if v.EncryptionSet, err = c.encryptionSetFlag(cmd, cl); err != nil {
			return r, g, err
		}
	}
	bases, err := resolveBases(cmd.Context(), cl, o.base)
	return publish.Request{Version: v, NoDefaults: o.noDefaults, Validate: g.check, Bases: bases, Fresh: o.fresh, SHA256: o.sha256}, g, err
}

func (c publishCommands) publishAndWait(ctx context.Context, cl *client.Client, r publish.Request, g goal) error {
	v, err := c.publisher(cl).Publish(ctx, r)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.err, "%s/%s/%s is durable in %s\n", r.Version.Gallery, r.Version.Image, r.Version.Name, v.Location)
	return c.afterwards(ctx, cl, v, g)
}

func (c publishCommands) openSources(ctx context.Context, file string, o publishOptions) ([]publish.Source, error) {
	var extra []publish.Source
	for _, item := range o.disks {
		lun, path, ok := strings.Cut(item, "=")
		k, err := strconv.Atoi(lun)
		if !ok || err != nil || k < 0 || k > gallery.MaxLUN {
			return nil, clierr.Usagef("--data-disk: %q: must be LUN=FILE, LUN 0 to %d", item, gallery.MaxLUN)
		}
		extra = append(extra, publish.Source{LUN: k, Path: path})
	}
	disks, err := c.openDisks(ctx, file, o.image)
	if err != nil {
		return nil, err
	}
	list := []publish.Source{{LUN: gallery.LUNOS, Path: file, Disk: disks[0]}}
	if disks[0].Member != "" {
		fmt.Fprintf(c.err, "%s: %q is the OS disk\n", file, disks[0].Member)
	}
	for n, d := range disks[1:] {
		fmt.Fprintf(c.err, "%s: %q is the data disk at LUN %d\n", file, d.Member, n)
		list = append(list, publish.Source{LUN: n, Path: file, Disk: d})
	}
	for _, s := range extra {
		if s.LUN < len(disks)-1 {
			err = clierr.Usagef("--data-disk: LUN %d is taken by a disk of %s; use %d or higher", s.LUN, file, len(disks)-1)
		} else {
			s.Disk, err = c.openImage(ctx, s.Path, imageFlags{format: o.image.format, asIs: o.image.asIs}, "")
		}
		if err != nil {
			closeSources(list)
			return nil, err
		}
		list = append(list, s)
	}
	// A version lists its disks in LUN order, whatever the order of the flags.
	slices.SortStableFunc(list, func(a, b publish.Source) int { return cmp.Compare(a.LUN, b.LUN) })
	return list, nil
}

func closeSources(sources []publish.Source) {
	for _, s := range sources {
		s.Disk.Close()
	}
}
