// Package pullcmd implements the commands that read disks: pull and verify.
package pullcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"loggia/agent/localimage"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/budget"
	"loggia/internal/clierr"
	"loggia/internal/deltapolicy"
	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/terminal"
	"loggia/transfer/known"
	"loggia/transfer/pull"
)

func Pull(env *cli.Env) *cobra.Command {
	var out, seed, disk, region, links, deltas string
	var noSync, asJSON bool
	var as imagefile.Output
	var follow followFlags
	var seedFlags imagefile.Input
	var verify trust.Options
	cmd := &cobra.Command{
		Use:   "pull GALLERY/IMAGE/VERSION",
		Short: "Download and verify a disk; VERSION may be latest or a channel",
		Args:  cobra.ExactArgs(1),
		Long: `Write a disk of a version to a sparse file, a block device or standard output, and verify every byte.
Data that --seed (an older image in any format) already holds is not downloaded. The seed may be the
output itself. On XFS and btrfs, the output shares those blocks with a seed on the same file system.
Run the same command again to resume an interrupted pull. A device that is in use is refused.

Data comes directly from the region's object store if it is reachable over HTTPS, otherwise through the
node. A VMDK or compressed qcow2 is converted from a temporary raw file, so both need space.`,
	}
	f := cmd.Flags()
	f.StringVarP(&out, "output", "o", "", "file or block device to write, or - for standard output (required)")
	f.StringVar(&seed, "seed", "", "older local image to reuse data from; may be the output file")
	f.StringVar(&links, "links", linksAuto, "read directly from the object store with presigned URLs: auto (if reachable), always or never")
	f.Lookup("links").NoOptDefVal = linksAlways
	f.StringVar(&deltas, "deltas", deltapolicy.Auto,
		"compress new data against similar data in the seed: auto (on slow links), always or never")
	f.BoolVar(&noSync, "no-sync", false, "skip fsync; a power failure soon afterwards can silently corrupt the file")
	f.BoolVar(&asJSON, "json", false, "also print the summary on standard output, as one line of JSON")
	f.StringVar(&seedFlags.Member, "member", "", "name of the disk in a --seed archive that holds several")
	f.BoolVar(&seedFlags.AsIs, "as-is", false, "do not unpack --seed, and accept it even if it does not look like a complete disk")
	input.AddFormatFlags(cmd, &as)
	follow.add(cmd)
	input.AddTrustFlags(cmd, &verify)
	f.StringVar(&env.Conn.Zone, "zone", "", "prefer replicas in this zone, if it has a healthy one (LOGGIA_ZONE)")
	f.StringVar(&disk, "disk", "os", "disk to use: os, or the LUN of a data disk")
	f.StringVar(&region, "region", "", "region in which to resolve latest or a channel (default: the connected node's region)")
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		if out == "" {
			return clierr.Usagef("--output is required: the file to write")
		}
		if asJSON && out == imagefile.Stdio {
			return clierr.Usagef("--json cannot be used with --output -: both write to standard output")
		}
		if links != linksAuto && links != linksAlways && links != linksNever {
			return clierr.Usagef("--links %q: must be auto, always or never", links)
		}
		deltaMode, err := parseDeltaMode(deltas, links, seed != "" || follow.enabled)
		if err != nil {
			return err
		}
		if seed == "" && !seedFlags.IsDefault() {
			return clierr.Usagef("--member and --as-is apply to --seed, which is not set")
		}
		if err := as.Resolve(out, cmd.Flags().Changed("format"), env.UI); err != nil {
			return err
		}
		if err := follow.check(cmd, n[2], out); err != nil {
			return err
		}
		if err := verify.Load(); err != nil {
			return err
		}
		target := Target{
			Disk:      disk,
			Out:       out,
			seed:      seed,
			seedFlags: seedFlags,
			links:     links,
			deltas:    deltaMode,
			noSync:    noSync,
			asJSON:    asJSON,
			Format:    as,
			verify:    verify,
		}
		if follow.enabled {
			defer env.BecomeDaemon(cmd)()
			return followVersion(cmd.Context(), env.UI, cl, n, region, target, follow)
		}
		v, err := verify.Resolve(cmd.Context(), cl, n, region, env.UI.Err)
		if err != nil {
			return err
		}
		return Download(cmd.Context(), env.UI, cl, v, target)
	})
	return cmd
}

// The values of --links, which says when a pull reads directly from the object store.
const (
	linksAuto   = "auto"
	linksAlways = "always"
	linksNever  = "never"
)

// directReader returns the reader for direct reads from the object store, or nil if they are turned off.
func directReader(links string, d *client.Disk) *client.Direct {
	switch links {
	case linksAlways:
		return d.Direct()
	case linksNever:
		return nil
	}
	return d.IfReachable()
}

// parseDeltaMode checks --deltas. Deltas come through the node, so --links=always turns automatic ones off.
func parseDeltaMode(deltas, links string, seeded bool) (pull.DeltaMode, error) {
	switch {
	case !deltapolicy.Valid(deltas):
		return 0, clierr.Usagef("--deltas %q: must be auto, always or never", deltas)
	case deltas == deltapolicy.Always && !seeded:
		return 0, clierr.Usagef("--deltas=always needs --seed or --follow: deltas are made against an older image")
	case deltas == deltapolicy.Always && links == linksAlways:
		return 0, clierr.Usagef("--deltas=always cannot be used with --links=always: deltas come through the node")
	case deltas == deltapolicy.Always:
		return pull.DeltasAlways, nil
	case deltas == deltapolicy.Auto && links != linksAlways:
		return pull.DeltasAuto, nil
	}
	return pull.DeltasNever, nil
}

// Target says which disk is pulled, where it is written and how.
type Target struct {
	Disk   string // os or a LUN
	Out    string
	seed   string // "" for none
	links  string // the value of --links; "" means auto
	deltas pull.DeltaMode
	noSync bool
	asJSON bool
	Format imagefile.Output
	verify trust.Options

	seedFlags imagefile.Input
}

// Download pulls one disk of a resolved version, shows the progress and prints a summary.
func Download(ctx context.Context, ui *output.Printer, cl *client.Client, v v1.Version, q Target) error {
	if err := trust.CheckUsable(v, ui.Err); err != nil {
		return err
	}
	d, err := param.FindDisk(v, q.Disk)
	if err != nil {
		return err
	}
	root, err := digest.Parse(d.Root)
	if err != nil {
		return fmt.Errorf("root of the disk: %w", err)
	}

	var older *localimage.Disk
	var closeSeed func()
	if q.seed != "" {
		s, err := imagefile.OpenSeed(ctx, ui, q.seed, q.seedFlags, q.Disk)
		if err != nil {
			return fmt.Errorf("--seed: %w", err)
		}
		closeSeed = sync.OnceFunc(func() { s.Close() })
		defer closeSeed()
		if err := q.Format.CheckOverwrite(q.Out, q.seed, s); err != nil {
			return err
		}
		older = &s
	}

	src := cl.Disk(v.Gallery, v.Image, v.Name, d.LUN)
	if err := q.Format.Prepare(ctx, ui, q.Out, src, root, d.Size); err != nil {
		return err
	}

	b := progress.NewBoard(ui.Err)
	started := time.Now()
	nodes := known.NewRecorder()
	opts := pull.Options{
		Root:    root,
		Out:     q.Out,
		TempDir: imagefile.TempDirFor(q.Out),
		NoSync:  q.noSync,
		Deltas:  q.deltas,
		Nodes:   nodes.Put,
		Progress: func(p pull.Progress) {
			b.Set(progress.Bar{
				Name:     "pull",
				Done:     p.Done(),
				Total:    p.Total,
				Complete: p.Total == 0,
				Note:     printable.Size(p.Wire) + " fetched",
			}.WithRate(started))
		},
	}

	if older != nil {
		opts.Seed = older
		opts.SeedDone = closeSeed
		opts.Known = localimage.KnownChunks(older.CacheKey())
		if q.Out != imagefile.Stdio && !older.Image.Unpacked { // sharing with a temporary file saves nothing
			opts.SeedFile = diskformat.MapFile(older.Disk)
		}
	}
	q.Format.Apply(&opts, v, root)

	direct := directReader(q.links, src)
	if direct != nil {
		defer direct.Close()
		opts.Direct = direct
	}

	p, err := Run(ctx, ui, src, opts)
	b.Close()
	if errors.Is(err, pull.ErrVerification) {
		err = &gallery.Error{Kind: gallery.ErrVerification, Op: "pull", Err: err}
	}
	if err != nil {
		return err
	}

	if q.Out != imagefile.Stdio {
		localimage.RememberFile(ctx, nodes, q.Out, root)
		imagefile.WarnAfterWrite(ui, q.Out)
	}

	took := time.Since(started)
	wire := printable.Size(p.Wire) + " on the wire"
	if p.Deltas > 0 {
		wire += ", " + printable.Size(p.Deltas) + " of it as deltas"
	}
	if direct != nil && (p.Direct > 0 || q.links == linksAlways) {
		wire += ": " + printable.Size(p.Direct) + " directly from the store, " + printable.Size(p.Wire-p.Direct) + " through the node"
	}
	reused := printable.Size(p.Seeded) + " reused"
	if p.Shared > 0 {
		reused += " (" + printable.Size(p.Shared) + " shared with the seed)"
	}
	fmt.Fprintf(ui.Err, "%s: %s of data verified in %s: %s fetched (%s), %s, %s resumed\n", q.Out, printable.Size(p.Total),
		took.Round(10*time.Millisecond), printable.Size(p.Fetched), wire, reused, printable.Size(p.Resumed))
	if direct != nil && direct.Trouble() != nil {
		fmt.Fprintf(ui.Err, "direct read failed: %v; the rest came through the node\n", direct.Trouble())
	}

	if !q.asJSON {
		return nil
	}
	return ui.PrintJSONLine(summary{
		Output:  q.Out,
		Version: v.Name,
		Data:    p.Total,
		Fetched: p.Fetched,
		Wire:    p.Wire,
		Reused:  p.Seeded,
		Shared:  p.Shared,
		Resumed: p.Resumed,
	})
}

// summary is the output of pull --json. The numbers are bytes, as in pull.Progress.
type summary struct {
	Output  string `json:"output"`
	Version string `json:"version"`
	Data    int64  `json:"data"`
	Fetched int64  `json:"fetched"`
	Wire    int64  `json:"wire"`
	Reused  int64  `json:"reused"`
	Shared  int64  `json:"shared"`
	Resumed int64  `json:"resumed"`
}

// Run is pull.Run, except that the output "-" is standard output. Seeds and formats other than raw need random
// access, so such a pull reaches standard output through a temporary file.
func Run(ctx context.Context, ui *output.Printer, src pull.Source, o pull.Options) (pull.Progress, error) {
	o.Budget = budget.OfProcess()
	if o.Out != imagefile.Stdio {
		return pull.Run(ctx, src, o)
	}

	if terminal.IsTerminal(ui.Out) {
		return pull.Progress{}, clierr.Usagef("--output -: standard output is a terminal; redirect it or name a file")
	}
	o.TempDir = os.TempDir()
	if o.Seed == nil && o.Layout == nil && o.Repack == nil {
		return pull.Stream(ctx, src, ui.Out, o)
	}

	dir, err := os.MkdirTemp("", "loggia-pull-")
	if err != nil {
		return pull.Progress{}, hostfs.TempDirError(err)
	}
	defer os.RemoveAll(dir)
	f, p, err := pullUnlinked(ctx, src, o, dir)
	if err != nil {
		return p, err
	}
	defer f.Close()

	for err == nil && ctx.Err() == nil {
		_, err = io.CopyN(ui.Out, f, 4<<20)
	}
	if err == io.EOF {
		return p, nil
	}
	return p, errors.Join(err, ctx.Err())
}

// pullUnlinked pulls into dir and returns a file without a name, so that a broken pipe leaves nothing behind.
func pullUnlinked(ctx context.Context, src pull.Source, o pull.Options, dir string) (*os.File, pull.Progress, error) {
	o.Out = filepath.Join(dir, "disk")
	o.NoSync = true
	p, err := pull.Run(ctx, src, o)
	if err != nil {
		return nil, p, err
	}
	f, err := hostfs.OpenFile(o.Out, os.O_RDONLY, 0)
	_ = os.RemoveAll(dir) // Windows may keep the directory until f is closed
	return f, p, err
}
