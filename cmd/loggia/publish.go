package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/manage"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/cli/localimage"
)

// publishOptions is what the user asked of a publish.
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

	encryptionSet string // resource id
}

// publishCommands creates versions and snapshots.
type publishCommands struct{ *cli }

func (c publishCommands) publishCommand() *cobra.Command {
	var o publishOptions
	cmd := &cobra.Command{Use: "publish FILE GALLERY/IMAGE/VERSION", Short: "Publish a disk image as a version", Args: cobra.ExactArgs(2),
		Long: `Publish a disk image as a version and wait until it is replicated. Only data that the base versions lack
is sent. A missing gallery or image definition is created (Linux, Generalized, V2, x64); create it first
for other settings.

` + imageFormatsHelp + ` Use - to read standard input.
An OVA with several disks becomes an OS disk and data disks.

Run the same command again to resume an interrupted publish. Interrupting the wait does not stop replication.`}
	f := cmd.Flags()
	f.StringSliceVar(&o.regions, "regions", nil, "target regions as REGION[=COUNT[=CLASS]],... (default: the connected node's region)")
	f.StringSliceVar(&o.disks, "data-disk", nil, "data disk as LUN=FILE (repeatable)")
	o.image.add(cmd)
	f.StringSliceVar(&o.base, "base", nil, "versions to deduplicate against, or \"\" for none (default: the image's 3 newest versions)")
	f.StringVar(&o.wait, "wait", "all", "regions to wait for: local, a number, all or none")
	f.StringVar(&o.location, "location", "", "home region (default: the connected node's region)")
	f.StringSliceVar(&o.tag, "tag", nil, "KEY=VALUE")
	f.BoolVar(&o.sha256, "sha256", false, "also compute and store the SHA-256 of each raw disk (slower)")
	f.BoolVar(&o.exclude, "exclude-from-latest", false, "skip this version when resolving latest")
	f.StringVar(&o.priority, "priority", "", "replication priority: high, normal or low (default: normal)")
	f.BoolVar(&o.dryRun, "dry-run", false, dryRunHelp)
	f.BoolVar(&o.fresh, "fresh", false, "start from scratch instead of resuming an interrupted publish")
	f.String("encryption-set", "", encryptionSetFlagHelp)
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := names(args[1], 3)
		if err != nil {
			return err
		}
		if o.encryptionSet, err = c.encryptionSetFlag(cmd, cl); err != nil {
			return err
		}
		return c.publish(cmd.Context(), cl, args[0], n, o)
	})
	return cmd
}

// source is one disk to publish.
type source struct {
	lun  int
	path string
	disk localimage.Disk
}

func (c publishCommands) publish(ctx context.Context, cl *client.Client, file string, n []string, o publishOptions) error {
	v, err := c.intent(n, o)
	if err != nil {
		return err
	}
	if _, err := parseWait(o.wait); err != nil {
		return err
	}
	sources, err := c.openSources(ctx, file, o)
	if err != nil {
		return err
	}
	defer func() {
		for _, s := range sources {
			s.disk.Close()
		}
	}()
	if o.dryRun {
		return c.dryRunPublish(ctx, cl, v, sources, o)
	}
	return c.publishAll(ctx, cl, &v, sources, n, &o, "", func(ctx context.Context) error { return c.prepare(ctx, cl, &v, sources, &o) })
}

// publishAll uploads the disks of a version, makes it, and waits until it is where it is wanted. prepare is called once, before anything is sent, and may
// change v and o.
func (c publishCommands) publishAll(ctx context.Context, cl *client.Client, v *v1.Version, sources []source, n []string, o *publishOptions, kind string, prepare func(context.Context) error) error {
	g, err := parseWait(o.wait)
	if err != nil {
		return err
	}
	target := ""
	request := func(ctx context.Context) (_ v1.UploadRequest, err error) {
		if target == "" {
			if err := prepare(ctx); err != nil {
				return v1.UploadRequest{}, err
			}
			if target, err = versionID(ctx, cl, *v); err != nil {
				return v1.UploadRequest{}, err
			}
		}
		return v1.UploadRequest{Kind: kind, Base: o.base, Target: target, EncryptionSet: o.encryptionSet}, nil
	}
	asked := *v // before prepare fills in the defaults
	made, err := c.createVersion(ctx, cl, v, sources, o, request)
	if errors.Is(err, errVersionExists) || errors.Is(err, gallery.ErrPrecondition) {
		made, err = alreadyPublished(ctx, cl, asked, sources)
		target = made.ID
	}
	if err != nil {
		return err
	}
	for _, s := range sources {
		if err := forgetUpload(s, target+o.encryptionSet); err != nil {
			return err
		}
	}
	fmt.Fprintf(c.err, "%s is durable in %s\n", strings.Join(n, "/"), made.Location)
	return c.afterwards(ctx, cl, made, g)
}

// createVersion uploads the disks and creates the version from them.
func (c publishCommands) createVersion(ctx context.Context, cl *client.Client, v *v1.Version, sources []source, o *publishOptions,
	request func(context.Context) (v1.UploadRequest, error)) (v1.Version, error) {
	for _, s := range sources {
		disk, err := c.send(ctx, cl, sending{name: "publish " + lun(s.lun), source: s, fresh: o.fresh, sha256: o.sha256, request: request})
		if err != nil {
			return v1.Version{}, err
		}
		v.Disks = append(v.Disks, v1.Disk{LUN: s.lun, Disk: disk})
	}
	return cl.PutVersion(ctx, *v, client.Precondition{OnlyNew: true})
}

// versionID is the id of a version in Azure's terms: the right to write it is what an upload for it needs.
func versionID(ctx context.Context, cl *client.Client, v v1.Version) (string, error) {
	// A publisher may have a role on the definition only. Older servers return an id for the gallery only.
	if i, err := cl.Image(ctx, v.Gallery, v.Image); err == nil && i.ID != "" {
		return i.ID + "/versions/" + v.Name, nil
	}
	g, err := cl.Gallery(ctx, v.Gallery)
	if err != nil {
		return "", err
	}
	kind, name := "images", v.Image
	if app, ok := strings.CutPrefix(v.Image, "@"); ok {
		kind, name = "applications", app
	}
	return g.ID + "/" + kind + "/" + name + "/versions/" + v.Name, nil
}

// intent is the version as it was asked for, without its disks.
func (c publishCommands) intent(n []string, o publishOptions) (v1.Version, error) {
	v := v1.Version{Gallery: n[0], Image: n[1], Name: n[2], Location: o.location, ExcludeFromLatest: o.exclude, Priority: o.priority,
		EncryptionSet: o.encryptionSet}
	var err error
	if _, err := gallery.ParseVersion(n[2]); err != nil {
		return v, err
	}
	if v.TargetRegions, err = targets(o.regions); err != nil {
		return v, err
	}
	v.Tags, err = tags(o.tag)
	return v, err
}

func (c publishCommands) openSources(ctx context.Context, file string, o publishOptions) ([]source, error) {
	var extra []source
	for _, item := range o.disks {
		lun, path, ok := strings.Cut(item, "=")
		k, err := strconv.Atoi(lun)
		if !ok || err != nil || k < 0 || k > gallery.MaxLUN {
			return nil, usageError{fmt.Errorf("--data-disk: %q: must be LUN=FILE, LUN 0 to %d", item, gallery.MaxLUN)}
		}
		extra = append(extra, source{lun: k, path: path})
	}
	disks, err := c.openDisks(ctx, file, o.image)
	if err != nil {
		return nil, err
	}
	list := []source{{lun: gallery.LUNOS, path: file, disk: disks[0]}}
	if disks[0].Member != "" {
		fmt.Fprintf(c.err, "%s: %q is the OS disk\n", file, disks[0].Member)
	}
	for n, d := range disks[1:] {
		fmt.Fprintf(c.err, "%s: %q is the data disk at LUN %d\n", file, d.Member, n)
		list = append(list, source{lun: n, path: file, disk: d})
	}
	for _, s := range extra {
		if s.lun < len(disks)-1 {
			err = usageError{fmt.Errorf("--data-disk: LUN %d is taken by a disk of %s; use %d or higher", s.lun, file, len(disks)-1)}
		} else {
			s.disk, err = c.openImage(ctx, s.path, imageFlags{format: o.image.format, asIs: o.image.asIs}, "")
		}
		if err != nil {
			for _, opened := range list {
				opened.disk.Close()
			}
			return nil, err
		}
		list = append(list, s)
	}
	// A version has its disks in the order of their LUNs, however they were named.
	slices.SortStableFunc(list, func(a, b source) int { return cmp.Compare(a.lun, b.lun) })
	return list, nil
}

// prepare makes gallery and image where they are missing, and refuses a version that exists, before a byte is sent.
func (c publishCommands) prepare(ctx context.Context, cl *client.Client, v *v1.Version, sources []source, o *publishOptions) error {
	image := v1.Image{Gallery: v.Gallery, Name: v.Image, OSType: "Linux", OSState: "Generalized", HyperVGeneration: "V2", Architecture: "x64"}
	identify(&image)
	return c.prepareWith(ctx, cl, v, sources, o, image)
}

// prepareWith is prepare for a definition.
func (c publishCommands) prepareWith(ctx context.Context, cl *client.Client, v *v1.Version, sources []source, o *publishOptions, definition v1.Image) error {
	at, err := here(ctx, cl, "publish")
	if err != nil {
		return err
	}
	if v.Location == "" {
		v.Location = at.region
	}
	if len(v.TargetRegions) == 0 {
		v.TargetRegions = []v1.TargetRegion{{Name: v.Location}}
	}
	if err := checkTargets(v, at.regions); err != nil {
		return err
	}
	if err := resolveBases(ctx, cl, o.base); err != nil {
		return err
	}
	if err := checkRules(*v, sources, o, definition); err != nil {
		return err
	}
	if err := ignoreConflict(cl.PutGallery(ctx, v1.Gallery{Name: v.Gallery, Location: v.Location}, client.Precondition{OnlyNew: true})); err != nil {
		return err
	}
	if err := ignoreConflict(cl.PutImage(ctx, definition, client.Precondition{OnlyNew: true})); err != nil {
		return err
	}
	_, err = cl.Version(ctx, v.Gallery, v.Image, v.Name, "")
	if err == nil {
		return versionExists(*v, "already exists")
	}
	if !errors.Is(err, gallery.ErrNotFound) {
		return err
	}
	return nil
}

// checkTargets refuses target regions that the cluster would refuse after the upload.
func checkTargets(v *v1.Version, regions []v1.Region) error {
	var known []string
	for _, r := range regions {
		known = append(known, r.Name)
	}
	home := false
	for i, t := range v.TargetRegions {
		field := fmt.Sprintf("targetRegions[%d].name", i)
		name, err := gallery.ParseRegionName(t.Name)
		if err != nil {
			return err
		}
		if len(known) > 0 && !slices.Contains(known, string(name)) {
			return &gallery.Error{Kind: gallery.ErrInvalid, Op: "publish", Field: field, Message: fmt.Sprintf("%q is not a region of this cluster (%s)", t.Name, strings.Join(known, ", "))}
		}
		home = home || name == gallery.NormalizeRegion(v.Location)
	}
	if !home {
		return &gallery.Error{Kind: gallery.ErrInvalid, Op: "publish", Field: "targetRegions", Message: fmt.Sprintf("must include the version's home region %q", v.Location)}
	}
	return nil
}

// checkRules refuses what breaks a rule before anything is made or sent.
func checkRules(v v1.Version, sources []source, o *publishOptions, definition v1.Image) error {
	v.Disks = nil
	for _, s := range sources {
		v.Disks = append(v.Disks, v1.Disk{LUN: s.lun})
	}
	if err := manage.Check(v); err != nil {
		return err
	}
	if err := manage.CheckImage(definition); err != nil {
		return err
	}
	for _, b := range o.base {
		if _, err := names(b, 3); err != nil {
			return fmt.Errorf("--base: %w", err)
		}
	}
	g, err := parseWait(o.wait)
	if err != nil {
		return err
	}
	return g.check(v)
}

// ignoreConflict drops the answer that a thing exists already, or is not the caller's to make: what comes next says
// whether it is there.
func ignoreConflict[T any](_ T, err error) error {
	if errors.Is(err, gallery.ErrPrecondition) || errors.Is(err, gallery.ErrConflict) || errors.Is(err, gallery.ErrForbidden) {
		return nil
	}
	return err
}

// clientBuffers is the memory of the CLI's transfers, in bytes.
const clientBuffers = 64 << 20
