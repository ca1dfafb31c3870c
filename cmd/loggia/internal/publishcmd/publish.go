// Package publishcmd implements the commands that create versions and snapshots: publish, import, upload and mirror.
package publishcmd

import (
	"cmp"
	"context"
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
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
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
	fromDescriptor bool
}

// AddFlags adds the flags that all commands that create an image version have.
func (o *Options) AddFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringSliceVar(&o.Regions, "regions", nil,
		"target regions as REGION[=COUNT[=CLASS]],... (default: the image's default regions, or the home region)")
	f.BoolVar(&o.noDefaults, "no-defaults", false, "ignore the image's default regions and default encryption set")
	f.StringVar(&o.Wait, "wait", "all", "regions to wait for: local, a number, all or none")
	f.BoolVar(&o.Exclude, "exclude-from-latest", false, "skip this version when resolving latest")
	f.String("encryption-set", "", "encrypt the disks in all regions with this encryption set (name or resource id)")
}

func Publish(env *cli.Env) *cobra.Command {
	var o Options
	cmd := &cobra.Command{
		Use:   "publish FILE GALLERY/IMAGE/VERSION",
		Short: "Publish a disk image as a version",
		Args:  cobra.ExactArgs(2),
		Long: `Publish a disk image as a version and wait until it is replicated. Only data that the base versions lack
is sent. A missing gallery or image definition is created (Linux, Generalized, V2, x64); create it first
for other settings. The image's defaults (loggia image update) apply where flags are absent.

` + imagefile.FormatsHelp + ` Use - to read standard input.
An OVA with several disks becomes an OS disk and data disks.

Run the same command again to resume an interrupted publish. Interrupting the wait does not stop replication.`,
	}
	f := cmd.Flags()
	o.AddFlags(cmd)
	f.StringSliceVar(&o.disks, "data-disk", nil, "data disk as LUN=FILE (repeatable)")
	input.AddImageFlags(cmd, &o.image)
	f.BoolVar(&o.fromDescriptor, "from-descriptor", false, fromDescriptorHelp)
	f.StringSliceVar(&o.base, "base", nil, "versions to deduplicate against, or \"\" for none (default: the image's 3 newest versions)")
	f.StringVar(&o.Location, "location", "", "home region (default: the connected node's region)")
	f.StringSliceVar(&o.Tag, "tag", nil, "KEY=VALUE")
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
		defer CloseSources(request.Sources)
		if err := o.useDescriptor(cmd.Context(), NewPublisher(env.UI, cl), &request, request.Sources[0].Disk.Image.Descriptor); err != nil {
			return err
		}
		if !o.dryRun {
			return PublishAndWait(cmd.Context(), env.UI, cl, request, goal)
		}
		estimate, err := NewPublisher(env.UI, cl).Estimate(cmd.Context(), request)
		if err != nil {
			return err
		}
		return printEstimate(env.UI, estimate)
	})
	return cmd
}

const fromDescriptorHelp = "create a missing image definition with the OS, firmware and architecture that an OVA declares"

// useDescriptor applies --from-descriptor to a request, and warns if the descriptor differs from the definition.
func (o *Options) useDescriptor(ctx context.Context, p publish.Publisher, r *publish.Request, descriptor []byte) error {
	machine := publish.ParseDescriptor(descriptor)
	if o.fromDescriptor {
		if machine == (publish.Machine{}) {
			return clierr.Usagef("--from-descriptor: the image must be an OVA that declares its OS or firmware; " +
				"omit the flag, and choose the settings with loggia image create")
		}
		r.Definition = machine.Definition()
	}
	p.CheckDescriptor(ctx, *r, machine)
	return nil
}

// NewPublisher returns a publisher that shows its progress and warnings on standard error.
func NewPublisher(ui *output.Printer, cl *client.Client) publish.Publisher {
	return publish.Publisher{
		Budget:  budget.OfProcess(),
		Client:  cl,
		Warn:    ui.Warn,
		Created: func(message string) { fmt.Fprintln(ui.Err, printable.Line(message)) },
		Waiting: func(what string) (done func()) {
			ui.Notef("%s", what)
			return progress.Waiting(ui.Err, "waiting")
		},
		Track: func(name, path string) publish.Tracker {
			return uploadBar{board: progress.NewBoard(ui.Err), out: ui.Err, name: name, path: path, started: time.Now()}
		},
	}
}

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

	if cmd.Flag("encryption-set") != nil {
		if v.EncryptionSet, err = encryptionSetFlag(conn, cmd, cl); err != nil {
			return r, g, err
		}
	}

	bases, err := ResolveBases(cmd.Context(), cl, o.base)
	return publish.Request{
		Version:    v,
		NoDefaults: o.noDefaults,
		Validate:   g.Check,
		Bases:      bases,
		Fresh:      o.Fresh,
		SHA256:     o.withSHA256,
	}, g, err
}

func PublishAndWait(ctx context.Context, ui *output.Printer, cl *client.Client, r publish.Request, g replication.Goal) error {
	v, err := NewPublisher(ui, cl).Publish(ctx, r)
	if err != nil {
		return err
	}
	ReportDurable(ui, cl, r.Version.Gallery+"/"+r.Version.Image+"/"+r.Version.Name, v)
	return statuscmd.WaitAndPrint(ctx, ui, cl, v.Version, g)
}

// ReportDurable prints where a published version is stored. That is usually its home region, but may be another one
// after a failover or the loss of a region.
func ReportDurable(ui *output.Printer, cl *client.Client, name string, v publish.Result) {
	if v.Cured {
		ui.Notef("%s is repaired", name)
	}
	switch home := v.Location; {
	case v.Existed && len(v.ReadableIn) == 0:
		ui.Notef("%s already exists with this content, and is still being replicated", name)
	case v.Existed && !slices.Contains(v.ReadableIn, home):
		ui.Notef("%s is durable in %s", name, strings.Join(v.ReadableIn, ", "))
	case !v.Existed && cl.AwayFrom() == home && home != "":
		ui.Notef("%s is durable at %s; region %s is unavailable, and gets it on its return", name, cl.Address(), home)
	default:
		ui.Notef("%s is durable in %s", name, home)
	}
}

// OpenSources opens the disks of an image and the values of --data-disk. The OS disk comes first.
func OpenSources(ctx context.Context, ui *output.Printer, file string, flags imagefile.Input,
	dataDisks []string) ([]publish.Source, error) {
	var extra []publish.Source
	for _, item := range dataDisks {
		lun, path, ok := strings.Cut(item, "=")
		k, err := strconv.Atoi(lun)
		if !ok || err != nil || k < 0 || k > gallery.MaxLUN {
			return nil, clierr.Usagef("--data-disk: %q: must be LUN=FILE, LUN 0 to %d", item, gallery.MaxLUN)
		}
		extra = append(extra, publish.Source{LUN: k, Path: path})
	}

	disks, err := imagefile.OpenDisks(ctx, ui, file, flags)
	if err != nil {
		return nil, err
	}
	list := []publish.Source{{LUN: gallery.LUNOS, Path: file, Disk: disks[0]}}
	if disks[0].Member != "" {
		fmt.Fprintf(ui.Err, "%s: %q is the OS disk\n", file, disks[0].Member)
	}
	for n, d := range disks[1:] {
		fmt.Fprintf(ui.Err, "%s: %q is the data disk at LUN %d\n", file, d.Member, n)
		list = append(list, publish.Source{LUN: n, Path: file, Disk: d})
	}

	for _, s := range extra {
		if s.LUN < len(disks)-1 {
			err = clierr.Usagef("--data-disk: LUN %d is taken by a disk of %s; use %d or higher", s.LUN, file, len(disks)-1)
		} else {
			s.Disk, err = imagefile.Open(ctx, ui, s.Path, imagefile.Input{Format: flags.Format, AsIs: flags.AsIs}, "")
		}
		if err != nil {
			CloseSources(list)
			return nil, err
		}
		list = append(list, s)
	}

	// A version lists its disks in LUN order, whatever the order of the flags.
	slices.SortStableFunc(list, func(a, b publish.Source) int { return cmp.Compare(a.LUN, b.LUN) })
	return list, nil
}

func CloseSources(sources []publish.Source) {
	for _, s := range sources {
		s.Disk.Close()
	}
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

// ResolveBases returns the values of --base as short names. An empty list stays distinct from nil: it means no base.
func ResolveBases(ctx context.Context, cl *client.Client, values []string) ([]string, error) {
	bases := slices.Clone(values)
	for i, base := range values {
		if arm.IsResourceID(base) {
			name, of, err := arm.ParseResourceID(base)
			if err != nil {
				return nil, fmt.Errorf("--base: %w", err)
			}
			sub, err := cl.SubscriptionID(ctx)
			if err != nil {
				return nil, err
			}
			if of.Subscription != string(sub) {
				return nil, clierr.Usagef("--base: %q must be in the subscription of the new version, %s", base, sub)
			}
			bases[i] = name
		}
		if _, err := param.SplitName(bases[i], 3); err != nil {
			return nil, fmt.Errorf("--base: %w", err)
		}
	}
	return bases, nil
}

const DryRunHelp = "show the bytes and time for each region under the current bandwidth limits, and change nothing"

// DryRunUpdate prints the transfers that a change of a version would cause.
func DryRunUpdate(ctx context.Context, ui *output.Printer, cl *client.Client, n []string, patch v1.VersionPatch) error {
	v, err := cl.Version(ctx, n[0], n[1], n[2], "")
	if err != nil {
		return err
	}
	estimate, err := NewPublisher(ui, cl).EstimateUpdate(ctx, v, patch)
	if err != nil {
		return err
	}
	removed := func(r v1.RegionEstimate) bool { return r.Replicas == 0 }
	if !patch.AllowRemoval && !v.AllowDeletionOfReplicas && slices.ContainsFunc(estimate.Regions, removed) {
		fmt.Fprintln(ui.Err, "warning: removing a region with completed replicas needs --allow-removal")
	}
	return printEstimate(ui, estimate)
}

func printEstimate(ui *output.Printer, estimate v1.Estimate) error {
	fmt.Fprintln(ui.Err, output.DryRunNotice)
	output.PrintWarnings(ui.Err, estimate.Warnings)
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
