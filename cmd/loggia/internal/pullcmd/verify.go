package pullcmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
	transfer "loggia/transfer/publish"
)

func Verify(env *cli.Env) *cobra.Command {
	var flags imagefile.Input
	var disk, region string
	var check v1.CheckRequest
	cmd := &cobra.Command{
		Use:     "verify FILE [GALLERY[/IMAGE[/VERSION]]] | --region REGION",
		Aliases: []string{"scrub"},
		Short:   "Verify or identify a local image, or scrub a region's stores",
		Args:    cobra.MaximumNArgs(2),
		Long: `With a file and a version, compare their content digests. Of a device that is larger than the version's disk, only
the part that a pull writes is compared.

With only a file, print its digest, which works offline. If a cluster is configured, also name on standard error the
versions that have this disk, among those of loggia version list, and say if they are revoked. With a gallery or an image,
search only there, and exit with 9 if no version matches. A disk that was booted has changed, and matches none.

With --region, scrub the region's stores: read every manifest and pack, and report lost, damaged and
orphaned objects. The exit code is 9 if an object is lost, damaged or unknown. Garbage collection removes
orphans. The affected replicas are marked as damaged, which queues their repair unless checks.repair is off.
--repair repairs them before it returns, from any copy of their chunks. It never discards intact data, and
the exit code still reports what it found.`,
	}
	cmd.Flags().StringVar(&region, "region", "", "scrub the stores of this region")
	cmd.Flags().StringVar(&check.Store, "store", "", "with --region: only this store (default: all)")
	cmd.Flags().BoolVar(&check.Quick, "quick", false, "with --region: check only that objects exist with the right size")
	cmd.Flags().BoolVar(&check.Repair, "repair", false, "with --region: repair damaged replicas from intact copies of their chunks")
	input.AddImageFlags(cmd, &flags)
	cmd.Flags().StringVar(&disk, "disk", "os", "disk to use: os, or the LUN of a data disk")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case region != "" && len(args) > 0, region == "" && (len(args) == 0 || check != v1.CheckRequest{}):
			return clierr.Usagef("specify either a file to verify or --region to scrub")
		case region != "":
			return env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				return checkRegion(cmd.Context(), env.UI, cl, region, check)
			})(cmd, args)
		}
		if len(args) == 1 || strings.Count(args[1], "/") < 2 {
			return identify(cmd.Context(), env, args[0], args[1:], flags, disk)
		}
		return compare(cmd.Context(), env, args, flags, disk)
	}
	return cmd
}

func computeRoot(ctx context.Context, ui *output.Printer, disk transfer.Source) (transfer.Result, error) {
	board := progress.NewTransient(ui.Err)
	started := time.Now()
	defer board.Close()
	return transfer.Root(ctx, disk, transfer.Options{
		Budget:  budget.OfProcess(),
		TempDir: os.TempDir(),
		Progress: func(p transfer.Progress) {
			board.Set(progress.Bar{Name: "verify", Done: p.AllocatedRead, Total: p.Allocated}.WithRate(started))
		},
	})
}

// compare verifies the file args[0] against a disk of the version args[1].
func compare(ctx context.Context, env *cli.Env, args []string, flags imagefile.Input, which string) error {
	ui := env.UI
	isDevice := imagefile.IsDevice(args[0])
	flags.AsIs = flags.AsIs || isDevice // the end of a device may hold anything
	local, err := imagefile.Open(ctx, ui, args[0], flags, which)
	if err != nil {
		return err
	}
	defer local.Close()
	d, err := findDisk(ctx, env, args[1], which)
	if err != nil {
		return err
	}

	var content transfer.Source = local
	if isDevice && local.Format() == diskformat.Raw && local.Size() > d.Size {
		ui.Notef("note: %s is larger than the disk, so only its first %s are compared", args[0], printable.Size(d.Size))
		content = prefix{local, d.Size}
	}
	res, err := computeRoot(ctx, ui, content)
	if err != nil {
		return err
	}
	if res.Size != d.Size {
		return &gallery.Error{
			Kind:     gallery.ErrVerification,
			Op:       "verify",
			Resource: args[0],
			Message: fmt.Sprintf("content digest %s does not match %s (%s): its size is %d bytes, not %d",
				res.Root, args[1], d.Root, res.Size, d.Size),
		}
	}
	if d.Root != res.Root.String() {
		return &gallery.Error{
			Kind:     gallery.ErrVerification,
			Op:       "verify",
			Resource: args[0],
			Message:  fmt.Sprintf("content digest %s does not match %s (%s)", res.Root, args[1], d.Root),
		}
	}
	return ui.Print(map[string]any{"root": d.Root, "equal": true}, output.Table{Rows: [][]string{{"equal", d.Root, args[0]}}})
}

func findDisk(ctx context.Context, env *cli.Env, version, which string) (v1.Disk, error) {
	n, err := param.SplitName(version, 3)
	if err != nil {
		return v1.Disk{}, err
	}
	cl, err := env.Conn.Client()
	if err != nil {
		return v1.Disk{}, err
	}
	defer cl.Close()
	v, err := resolveVersion(ctx, cl, n, "", env.UI.Err)
	if err != nil {
		return v1.Disk{}, err
	}
	return param.FindDisk(v, which)
}

// prefix is the first size bytes of a disk.
type prefix struct {
	disk transfer.Source
	size int64
}

func (p prefix) Size() int64 { return p.size }

func (p prefix) ReadAt(b []byte, off int64) (int, error) {
	return io.NewSectionReader(p.disk, 0, p.size).ReadAt(b, off)
}

func (p prefix) NextData(off int64) (start, end int64, err error) {
	start, end, err = p.disk.NextData(off)
	return min(start, p.size), min(end, p.size), err
}

// resolveVersion looks up a version, and says which one latest or a channel stands for.
func resolveVersion(ctx context.Context, cl *client.Client, n []string, region string, log io.Writer) (v1.Version, error) {
	v, err := cl.Version(ctx, n[0], n[1], n[2], region)
	if err == nil && param.InvalidVersion(n[2]) {
		fmt.Fprintln(log, printable.Line(strings.Join(n, "/")+" is version "+v.Name))
	}
	return v, err
}

// scrubResult is the result of a scrub in JSON and YAML output.
type scrubResult struct {
	Region   string           `json:"region"`
	Findings []v1.CheckEvent  `json:"findings"`
	Counts   map[string]int   `json:"counts"` // by kind
	Bytes    map[string]int64 `json:"bytes"`  // by kind
	Repaired []string         `json:"repaired,omitempty"`
}

// checkRegion scrubs a region's stores. It fails with exit code 9 if an object is lost, damaged or unknown.
func checkRegion(ctx context.Context, ui *output.Printer, cl *client.Client, region string, r v1.CheckRequest) error {
	out := scrubResult{Region: region, Findings: []v1.CheckEvent{}, Counts: map[string]int{}, Bytes: map[string]int64{}}
	b := progress.NewBoard(ui.Err)
	began := map[string]time.Time{}
	bad := 0

	err := cl.Check(ctx, region, r, func(e v1.CheckEvent) error {
		switch {
		case e.Progress != nil:
			b.Set(checkBar(e, began))
		case e.Finding != nil:
			out.Counts[e.Finding.Kind]++
			out.Bytes[e.Finding.Kind] += e.Finding.Size
			if e.Finding.Bad() {
				bad++
			}
			if len(out.Findings) < maxFindings {
				out.Findings = append(out.Findings, e)
			}
		case e.Type == "repaired":
			out.Repaired = append(out.Repaired, e.Message)
		}
		return nil
	})
	b.Close()
	if err != nil {
		return err
	}

	if err := ui.Print(out, checkTable(out)); err != nil {
		return err
	}
	if bad > 0 {
		return &gallery.Error{
			Kind:     gallery.ErrVerification,
			Op:       "verify",
			Resource: region,
			Message:  "found " + printable.Count(bad, "lost, damaged or unknown object"),
		}
	}
	return nil
}

// maxFindings limits the findings that are listed. The counts include all of them.
const maxFindings = 10_000

func checkBar(e v1.CheckEvent, began map[string]time.Time) progress.Bar {
	p := e.Progress
	name := fmt.Sprintf("%s/%d", e.Store, e.Slot)
	key := name + e.Domain
	if began[key].IsZero() {
		began[key] = time.Now()
	}
	note := fmt.Sprintf("%d disks, %d of %d packs", p.Disks, p.Packs, p.PacksTotal)
	if p.Disks < p.DisksTotal {
		note = fmt.Sprintf("%d of %d disks", p.Disks, p.DisksTotal)
	}
	if p.Phase != "" {
		note = describe.Work(v1.WorkProgress{Phase: p.Phase}) + ", " + note
	}
	return progress.Bar{
		Name:  name,
		Done:  p.Bytes,
		Total: p.BytesTotal,
		Note:  note,
	}.WithRate(began[key])
}

func checkTable(c scrubResult) output.Table {
	t := output.Table{Head: []string{"KIND", "STORE", "SLOT", "SIZE", "KEY", "REPLICA", "DETAIL"}}
	for _, e := range c.Findings {
		f := e.Finding
		t.Add(f.Kind, e.Store, fmt.Sprint(e.Slot), printable.Size(f.Size), printable.Dash(f.Key),
			printable.Dash(f.Disk), printable.Dash(f.Detail))
	}
	for _, r := range c.Repaired {
		t.Add("repaired", "", "", "", "", "", r)
	}
	if len(c.Findings) == 0 {
		t = output.Table{Rows: [][]string{{"nothing is lost, damaged or orphaned"}}}
	}
	return t
}
