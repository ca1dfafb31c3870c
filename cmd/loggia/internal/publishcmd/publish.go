// Package publishcmd implements the commands that create versions and snapshots: publish, import, upload and mirror.
package publishcmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/statuscmd"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

// Options holds the flags of the commands that create a version.
type Options struct {
	Regions    []string
	disks      []string // LUN=FILE
	image      imagefile.Input
	base       []string
	Wait       string
	Location   string
	Tag        []string
	withSHA256 bool
	Exclude    bool
	Fresh      bool
	dryRun     bool
	Priority   string

	noDefaults     bool
	failIfExists   bool
	fromDescriptor bool
}

// AddFlags adds the flags that all commands that create an image version have.
func (o *Options) AddFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&o.Regions, "regions", nil,
		"target regions as REGION[=COUNT[=CLASS]],... (default: the image's default regions, or else those of its newest release)")
	f.BoolVar(&o.noDefaults, "no-defaults", false, "take no regions and no encryption set from the image's defaults or its other versions")
	f.BoolVar(&o.failIfExists, "fail-if-exists", false, "exit with 5 if the version exists, even with the same content")
	f.StringVar(&o.Wait, "wait", "all",
		"regions to wait for: local, a number, all or none; without the flag, inherited ones that are offline or paused are left out")
	f.BoolVar(&o.Exclude, "exclude-from-latest", false, "skip this version when resolving latest")
	f.String("encryption-set", "",
		"name or resource id of the set that encrypts the disks (default: the image's default set, or else that of its newest release)")
}

func Publish(env *cli.Env) *cobra.Command {
	var o Options
	cmd := &cobra.Command{
		Use:   "publish FILE GALLERY/IMAGE/VERSION",
		Short: "Publish a disk image as a version",
		Args:  cobra.ExactArgs(2),
		Long: `Publish a disk image as a version and wait until it is replicated. Only data that the base versions lack
is sent. A missing gallery is created, and so is a missing image definition: as an OVA declares it, with the
generation V1 for a BIOS disk, and otherwise as Linux, Generalized, V2, x64. Create it first for other
settings. Regions and an encryption set that no flag names come from the image's defaults (loggia image
update), or else from its newest release.

` + imagefile.FormatsHelp + ` Use - to read standard input.
An OVA with several disks becomes an OS disk and data disks.

Run the same command again to resume an interrupted publish. Interrupting the wait does not stop replication.`,
	}
	f := cmd.Flags()
	o.AddFlags(cmd)
	f.StringArrayVar(&o.disks, "data-disk", nil, "data disk as LUN=FILE (repeatable)")
	input.AddImageFlags(cmd, &o.image)
	f.BoolVar(&o.fromDescriptor, "from-descriptor", false, fromDescriptorHelp)
	f.StringSliceVar(&o.base, "base", nil, "versions to deduplicate against, or \"\" for none (default: those that share the most)")
	f.StringVar(&o.Location, "location", "", "home region (default: the connected node's region)")
	f.StringArrayVar(&o.Tag, "tag", nil, "KEY=VALUE")
	f.BoolVar(&o.withSHA256, "sha256", false, "also compute and store the SHA-256 of each raw disk (slower)")
	f.StringVar(&o.Priority, "priority", "", "replication priority: high, normal or low (default: normal)")
	f.BoolVar(&o.dryRun, "dry-run", false, DryRunHelp)
	f.BoolVar(&o.Fresh, "fresh", false, "start from scratch instead of resuming an interrupted publish")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := param.SplitName(args[1], 3)
		if err != nil {
			return err
		}
		request, goal, err := NewRequest(env.Conn, cmd, cl, n, o)
		if err != nil {
			return err
		}
		if request.Sources, err = OpenSources(cmd.Context(), env.UI, args[0], o.image, o.disks); err != nil {
			return err
		}
		defer publish.CloseSources(request.Sources)
		err = publish.New(env.UI, cl).UseOSDisk(cmd.Context(), &request, o.image.AsIs, o.fromDescriptor, publish.Attributes{})
		if err != nil {
			return err
		}
		if !o.dryRun {
			return PublishAndWait(cmd.Context(), env.UI, cl, request, goal)
		}
		estimate, err := publish.New(env.UI, cl).Estimate(cmd.Context(), request)
		if err != nil {
			return err
		}
		return printEstimate(env.UI, estimate)
	})
	return cmd
}

const fromDescriptorHelp = "fail unless the file is an OVA that declares the OS or firmware for a missing image definition"

// NewRequest turns the flags into a publish request for the version n (gallery, image and version name). The caller
// adds the sources. NewRequest also returns the replication goal that --wait selects.
func NewRequest(conn *connection.Settings, cmd *cobra.Command, cl *client.Client, n []string,
	o Options) (r publish.Request, g replication.Goal, err error) {
	v := v1.Version{Gallery: n[0], Image: n[1], Name: n[2], Location: o.Location, ExcludeFromLatest: o.Exclude, Priority: o.Priority}
	if _, err = gallery.ParseVersion(v.Name); err != nil {
		return r, g, err
	}
	if v.TargetRegions, err = param.ParseRegions(o.Regions); err != nil {
		return r, g, err
	}
	if v.Tags, err = input.ParseTags(o.Tag); err != nil {
		return r, g, err
	}
	if g, err = statuscmd.ParseWait(o.Wait); err != nil {
		return r, g, err
	}
	g.Named = v.TargetRegions
	g.Default = !cmd.Flags().Changed("wait")

	if cmd.Flag("encryption-set") != nil {
		if v.EncryptionSet, err = encryptionSetFlag(conn, cmd, cl); err != nil {
			return r, g, err
		}
	}

	bases, err := publish.ResolveBases(cmd.Context(), cl, o.base)
	return publish.Request{
		Version:      v,
		NoDefaults:   o.noDefaults,
		FailIfExists: o.failIfExists,
		ForLatest:    cmd.Flags().Changed("exclude-from-latest") && !o.Exclude,
		Validate:     g.Check,
		Bases:        bases,
		Fresh:        o.Fresh,
		SHA256:       o.withSHA256,
		ReadBack:     g.Waits() && !g.Home,
	}, g, err
}

func PublishAndWait(ctx context.Context, ui *output.Printer, cl *client.Client, r publish.Request, g replication.Goal) error {
	v, err := publish.New(ui, cl).Publish(ctx, r)
	if err != nil {
		return err
	}
	publish.ReportDurable(ui, cl, r.Version.Gallery+"/"+r.Version.Image+"/"+r.Version.Name, v)
	return statuscmd.WaitAndPrint(ctx, ui, cl, v.Version, g.Inheriting(v.InheritedRegions))
}

// OpenSources opens the disks of an image and the values of --data-disk. The OS disk comes first.
func OpenSources(ctx context.Context, ui *output.Printer, file string, in imagefile.Input,
	values []string) ([]publish.Source, error) {
	var dataDisks []publish.DataDisk
	for _, item := range input.DataDisks(values) {
		text, path, ok := strings.Cut(item, "=")
		lun, err := strconv.Atoi(text)
		if !ok || err != nil || lun < 0 || lun > gallery.MaxLUN {
			return nil, clierr.Usagef("--data-disk: %q: must be LUN=FILE, LUN 0 to %d", item, gallery.MaxLUN)
		}
		dataDisks = append(dataDisks, publish.DataDisk{LUN: lun, Path: path})
	}
	return publish.OpenSources(ctx, ui, file, in, dataDisks, nil)
}

// encryptionSetFlag resolves --encryption-set to a resource id. An empty value is an error, so that an unset shell
// variable cannot publish plaintext.
func encryptionSetFlag(conn *connection.Settings, cmd *cobra.Command, cl *client.Client) (string, error) {
	flag := cmd.Flags().Lookup("encryption-set")
	if !flag.Changed {
		return "", nil
	}
	set, err := conn.Scope.GetEncryptionSet(cmd.Context(), cl, flag.Value.String())
	if err != nil {
		return "", fmt.Errorf("--encryption-set: %w", err)
	}
	return set.ID, nil
}

const DryRunHelp = "show the bytes and time for each region under the current bandwidth limits, and change nothing"

// DryRunUpdate prints the transfers that a change of a version would cause.
func DryRunUpdate(ctx context.Context, ui *output.Printer, cl *client.Client, n []string, patch v1.VersionPatch,
	write func(context.Context) error) error {
	v, err := cl.Version(ctx, n[0], n[1], n[2], "")
	if err != nil {
		return err
	}
	estimate, err := publish.New(ui, cl).EstimateUpdate(ctx, v, patch)
	if err != nil {
		return err
	}
	result, err := client.DryRun(ctx, write)
	described := err == nil
	if errors.Is(err, gallery.ErrConflict) || errors.Is(err, gallery.ErrNotAllowed) { // as under a lock; the estimate still holds
		result.Warnings, err = []string{"the update would be refused: " + err.Error()}, nil
	}
	if err := ui.PrintDryRunIfAny(result, err); err != nil {
		return err
	}
	output.PrintWarnings(ui.Err, slices.DeleteFunc(slices.Clone(estimate.Warnings), func(w v1.Warning) bool {
		return described && w.Code != v1.WarningNoSpace // the dry run has the others
	}))
	return printEstimateTable(ui, estimate)
}

func printEstimate(ui *output.Printer, estimate v1.Estimate) error {
	fmt.Fprintln(ui.Err, output.DryRunNotice)
	output.PrintWarnings(ui.Err, estimate.Warnings)
	return printEstimateTable(ui, estimate)
}

func printEstimateTable(ui *output.Printer, estimate v1.Estimate) error {
	t := output.Table{Head: []string{"REGION", "REPLICAS", "TO SEND", "TIME"}}
	for _, r := range estimate.Regions {
		bytes := printable.Size(r.Bytes)
		took := "no limit set"
		switch {
		case r.Bytes == 0:
			took = "-"
		case r.Upload:
			took = "upload, not limited"
		case r.Seconds != nil:
			took = textinput.FormatDuration(time.Duration(math.Ceil(*r.Seconds)) * time.Second)
		}
		if r.UpperBound {
			bytes = "at most " + bytes
			if r.Seconds != nil {
				took = "at most " + took
			}
		}
		t.Add(r.Region, fmt.Sprintf("%d -> %d", r.ReplicasBefore, r.Replicas), bytes, took)
	}
	return ui.Print(estimate, t)
}
