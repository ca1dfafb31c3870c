package rescuecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/download"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/rescue"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/node/data/catalog"
	"loggia/transfer/pull"
)

type pullOptions struct {
	stores    storeFlags
	out, disk string
	noSync    bool
	permit    rescue.Permit
	as        imagefile.Output
	verify    trust.Options
}

// choice is the disk that a pull writes.
type choice struct {
	disk    catalog.Disk
	version *rescue.Version // nil for a disk without an entry
}

func pullCommand(ui *output.Printer) *cobra.Command {
	var o pullOptions
	cmd := &cobra.Command{
		Use:   "pull GALLERY/IMAGE/VERSION|ROOT",
		Short: "Write a disk from stores to a file, without a cluster",
		Args:  cobra.ExactArgs(1),
		Long: `Read a disk from the stores, verify it, and write it to a sparse file, a block device or standard output.
VERSION may be latest or a channel, as the first store's region resolved them. A disk without an entry is
named by its root. Each chunk comes from a store that has it intact. If none has, the exit code is 9.`,
		Example: `  loggia rescue pull golden/debian/stable --store /srv/west --store /srv/east -o disk.raw
  loggia rescue pull golden/debian/1.2.0 --config loggia.yaml -o disk.qcow2 --verify-key pub.pem`,
	}

	f := cmd.Flags()
	f.StringVarP(&o.out, "output", "o", "", "file or block device to write, or - for standard output"+input.RequiredSuffix)
	f.StringVar(&o.disk, "disk", "",
		"os or the LUN of a data disk; for an application, 0 is the package and 1 the configuration (default: the first)")
	f.BoolVar(&o.permit.Revoked, "allow-revoked", false, "write the disk even if the version that you name by number was revoked")
	f.BoolVar(&o.permit.Deleted, "allow-deleted", false, "write the disk even if the version that you name by number was deleted")
	f.BoolVar(&o.stores.allowIncomplete, "allow-incomplete", false,
		"resolve latest or a channel even if the definition is in doubt, or has encrypted versions that cannot be read")
	f.BoolVar(&o.noSync, "no-sync", false, "skip fsync; a power failure soon afterwards can silently corrupt the file")
	o.stores.add(cmd)
	input.AddFormatFlags(cmd, ui, &o.as)
	input.AddTrustFlags(cmd, &o.verify)

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmp.Or(o.check(args[0]), o.verify.Load()); err != nil {
			return err
		}
		return o.run(cmd.Context(), ui, args[0])
	}
	return cmd
}

func (o *pullOptions) check(name string) error {
	switch {
	case o.out == "":
		return clierr.Usagef("--output must not be empty; name a file, or - for standard output")
	case rescue.IsRoot(name) && o.disk != "":
		return clierr.Usagef("--disk does not apply to a root, which names one disk")
	case rescue.IsRoot(name):
		return nil
	}
	_, _, err := parseName(name)
	return err
}

func parseName(name string) (image string, s gallery.Selector, err error) {
	parts := strings.Split(name, "/")
	if len(parts) != 3 {
		return "", s, clierr.Usagef("%.200q: must be GALLERY/IMAGE/VERSION, or at least %d digits of a root from loggia rescue list",
			name, rescue.MinRootPrefix)
	}
	image = parts[0] + "/" + parts[1]
	if _, err := gallery.ParseImageRef("", image); err != nil {
		return "", s, err
	}
	s, err = gallery.ParseSelector(parts[2])
	return image, s, err
}

func (o *pullOptions) run(ctx context.Context, ui *output.Printer, name string) error {
	tempDir := imagefile.TempDirFor(o.out)
	if o.out == imagefile.Stdio {
		tempDir = ""
	}
	r, err := o.stores.open(ctx, ui, tempDir)
	if err != nil {
		return err
	}
	defer r.Close()
	c, err := o.choose(ctx, ui, r, name)
	if err != nil {
		return err
	}
	if err := o.as.Resolve(o.out, c.version != nil && c.version.IsApp()); err != nil {
		return err
	}
	if err := o.admit(ctx, ui, r, c); err != nil {
		return err
	}
	err = o.write(ctx, ui, r, c, tempDir)
	if errors.Is(err, pull.ErrVerification) {
		err = &gallery.Error{Kind: gallery.ErrVerification, Err: err}
	}
	if errors.Is(err, gallery.ErrVerification) && o.out != imagefile.Stdio {
		pull.RemoveLeftovers(o.out)
	}
	return err
}

func (o *pullOptions) choose(ctx context.Context, ui *output.Printer, r *rescue.Rescue, name string) (c choice, err error) {
	if rescue.IsRoot(name) {
		c.disk, c.version, err = r.FindRoot(ctx, name)
		return c, err
	}
	image, selector, _ := parseName(name) // checked before
	version, skipped, err := r.Resolve(o.stores.subscription, image, selector)
	if err != nil {
		return c, err
	}
	if len(skipped) > 0 {
		ui.Warnf("%s named %s, which the stores of region %s do not hold", name, printable.List(skipped), r.Region())
	}
	if selector.Number == nil {
		ui.Notef("%s is %s", name, version.Name)
	}
	c.version = version
	c.disk, err = version.Disk(o.disk)
	return c, err
}

// admit applies the checks of loggia pull, as far as the catalogs allow.
func (o *pullOptions) admit(ctx context.Context, ui *output.Printer, r *rescue.Rescue, c choice) error {
	v := c.version
	if v == nil && o.verify.Enabled() {
		return &gallery.Error{
			Kind:     gallery.ErrVerification,
			Resource: c.disk.Root.Short(),
			Message:  "no trusted signature: the disk has no entry in a catalog",
		}
	}
	if v == nil {
		ui.Warn("the disk has no entry in a catalog, so it may have been deleted or revoked")
		return nil
	}

	if err := v.Check(o.permit); err != nil {
		return err
	}
	if v.IsApp() && !o.as.Is(diskformat.OutputRaw) {
		return clierr.Usagef("--format %s: %s is an application, whose files are not disks", o.as.Format, v.Name)
	}

	if doubt := r.InDoubt(v); doubt != "" {
		ui.Warnf("%s may have been revoked or deleted, because its definition is in doubt: %s", v.Name, doubt)
	}
	if v.Revocation != nil {
		ui.Warnf("%s was revoked: %s", v.Name, v.Revocation.Reason)
	}
	if !v.EndOfLife.IsZero() && v.EndOfLife.Before(time.Now()) {
		ui.Warnf("%s reached its end of life on %s", v.Name, v.EndOfLife.Format(time.DateOnly))
	}

	if !o.verify.Enabled() {
		return nil
	}
	entry, err := r.Entry(ctx, v)
	if err != nil {
		return err
	}
	key, err := r.Verify(v, entry, o.verify.Policy)
	if err == nil {
		ui.Notef("%s is signed by key %s", v.Name, key.ID())
	}
	return err
}

func (o *pullOptions) write(ctx context.Context, ui *output.Printer, r *rescue.Rescue, c choice, tempDir string) error {
	started := time.Now()
	bars := progress.NewBoard(ui.Err)
	bars.Set(progress.Bar{Name: "rescue", Note: "reading the index"})
	disk, err := r.OpenDisk(ctx, c.disk)
	if err == nil {
		err = o.as.Prepare(ctx, &output.Printer{Err: bars}, o.out, disk, c.disk.Root, disk.Size())
	}
	if err != nil {
		bars.Close()
		return err
	}

	what := "root " + c.disk.Root.Short()
	described := v1.Version{Encrypted: c.disk.Domain.Encrypted()}
	if c.version != nil {
		what = fmt.Sprintf("disk %s of %s", rescue.Label(c.disk.LUN), c.version.Name)
		described.Published = c.version.Created
	}

	options := pull.Options{Root: c.disk.Root, Out: o.out, TempDir: tempDir, NoSync: o.noSync, Direct: disk.Frames()}
	options.Progress = func(p pull.Progress) {
		bars.Set(progress.Bar{Name: "rescue", Done: p.Done(), Total: p.Total, Complete: p.Total == 0}.WithRate(started))
	}
	o.as.Apply(&options, described, c.disk.Root)

	p, err := download.Run(ctx, ui.Out, disk, options)
	bars.Close()
	if err != nil {
		return rescue.Classify(err)
	}

	imagefile.WarnAfterWrite(ui, o.out)
	ui.Notef("%s: %s, %s of data verified in %s", o.out, what, printable.Size(p.Total), time.Since(started).Round(10*time.Millisecond))
	return nil
}
