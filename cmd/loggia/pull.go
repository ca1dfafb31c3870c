package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/localimage"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/deltapolicy"
	"loggia/internal/digest"
	"loggia/transfer/buffer"
	"loggia/transfer/known"
	transfer "loggia/transfer/publish"
	"loggia/transfer/pull"
)

// pullCommands downloads, serves and verifies versions.
type pullCommands struct{ *cli }

func (c pullCommands) pullCommand() *cobra.Command {
	var out, seed, disk, region, links, deltas string
	var noSync bool
	var as outputFlags
	var follow followFlags
	var seedFlags imageFlags
	var verify verifyFlags
	cmd := &cobra.Command{Use: "pull GALLERY/IMAGE/VERSION", Short: "Download and verify a disk; VERSION may be latest or a channel", Args: cobra.ExactArgs(1),
		Long: `Write a disk of a version to a sparse file, a block device or standard output, and verify every byte.
Data that --seed (an older image in any format) already holds is not downloaded. The seed may be the
output itself. Run the same command again to resume an interrupted pull.

Data comes directly from the region's object store if it is reachable over HTTPS, otherwise through the
node. A VMDK or compressed qcow2 is converted from a temporary raw file, so both need space.`}
	f := cmd.Flags()
	f.StringVarP(&out, "output", "o", "", "file or block device to write, or - for standard output (required)")
	f.StringVar(&seed, "seed", "", "older local image to reuse data from; may be the output file")
	f.StringVar(&links, "links", linksAuto, "read directly from the object store with presigned URLs: auto (if reachable), always or never")
	f.Lookup("links").NoOptDefVal = linksAlways
	f.StringVar(&deltas, "deltas", deltapolicy.Auto, "compress new data against similar data in the seed: auto (on slow links), always or never")
	f.BoolVar(&noSync, "no-sync", false, "skip fsync; a power failure soon afterwards can silently corrupt the file")
	f.StringVar(&seedFlags.member, "member", "", "name of the disk in a --seed archive that holds several")
	f.BoolVar(&seedFlags.asIs, "as-is", false, "do not unpack --seed, and accept it even if it does not look like a complete disk")
	as.add(cmd)
	follow.add(cmd)
	verify.add(cmd)
	f.StringVar(&c.zone, "zone", "", "prefer replicas in this zone, if it has a healthy one (LOGGIA_ZONE)")
	f.StringVar(&disk, "disk", "os", "disk to use: os, or the LUN of a data disk")
	f.StringVar(&region, "region", "", "region in which to resolve latest or a channel (default: the connected node's region)")
	cmd.RunE = c.callWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		if out == "" {
			return clierr.Usagef("--output is required: the file to write")
		}
		if links != linksAuto && links != linksAlways && links != linksNever {
			return clierr.Usagef("--links %q: must be auto, always or never", links)
		}
		deltaMode, err := parseDeltaMode(deltas, links, seed != "" || follow.enabled)
		if err != nil {
			return err
		}
		if seed == "" && seedFlags != (imageFlags{}) {
			return clierr.Usagef("--member and --as-is apply to --seed, which is not set")
		}
		if err := as.resolve(out, cmd.Flags().Changed("format"), c.err); err != nil {
			return err
		}
		if err := follow.check(cmd, n[2], out); err != nil {
			return err
		}
		if err := verify.load(); err != nil {
			return err
		}
		target := pulling{disk: disk, out: out, seed: seed, seedFlags: seedFlags,
			links: links, deltas: deltaMode, noSync: noSync, as: as, verify: verify}
		if follow.enabled {
			return c.follow(cmd.Context(), cl, n, region, target, follow)
		}
		v, err := verify.resolve(cmd.Context(), cl, n, region, c.err)
		if err != nil {
			return err
		}
		return c.pull(cmd.Context(), cl, v, target)
	})
	return cmd
}

// findDisk returns the disk of that name.
func findDisk(v v1.Version, name string) (v1.Disk, error) {
	for _, d := range v.Disks {
		if lun(d.LUN) == name {
			return d, nil
		}
	}
	return v1.Disk{}, &gallery.Error{Kind: gallery.ErrNotFound, Resource: v.Gallery + "/" + v.Image + "/" + v.Name, Message: "has no disk " + name}
}

// The values of --links, which says when a pull reads directly from the object store.
const (
	linksAuto   = "auto"
	linksAlways = "always"
	linksNever  = "never"
)

// past returns the reader for direct reads from the object store, or nil if they are turned off.
func past(links string, d *client.Disk) *client.Direct {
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

// pulling says which disk is pulled, where it is written and how.
type pulling struct {
	disk   string // os or a LUN
	out    string
	seed   string // "" for none
	links  string // the value of --links; "" means auto
	deltas pull.DeltaMode
	noSync bool
	as     outputFlags
	verify verifyFlags

	seedFlags imageFlags
}

// roomFor returns the directory for the temporary files of a pull: that of the output, or the system's temporary
// directory if the output is a device.
func roomFor(out string) string {
	if isDevice(out) {
		return os.TempDir()
	}
	return filepath.Dir(out)
}

func (c pullCommands) pull(ctx context.Context, cl *client.Client, v v1.Version, q pulling) error {
	if err := checkUsable(v, c.err); err != nil {
		return err
	}
	d, err := findDisk(v, q.disk)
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
		if isDevice(q.seed) { // it may hold anything, such as a stale partition table
			q.seedFlags.asIs = true
		}
		s, err := c.openImage(ctx, q.seed, q.seedFlags, q.disk)
		if err != nil {
			return fmt.Errorf("--seed: %w", err)
		}
		closeSeed = sync.OnceFunc(func() { s.Close() })
		defer closeSeed()
		if err := q.as.checkOverwrite(q.out, q.seed, s); err != nil {
			return err
		}
		older = &s
	}
	q.as.warnAboutSize(d.Size, c.err)
	b := newBoard(c.err)
	started := time.Now()
	nodes := known.NewRecorder()
	opts := pull.Options{Root: root, Out: q.out, TempDir: roomFor(q.out), NoSync: q.noSync, Deltas: q.deltas, Nodes: nodes.Put, Progress: func(p pull.Progress) {
		shown := bar{name: "pull", done: p.Done(), total: p.Total, note: display.Size(p.Wire) + " fetched"}
		shown.pace(time.Since(started))
		b.set(shown)
	}}
	if older != nil {
		opts.Seed, opts.SeedDone, opts.Known = older, closeSeed, localimage.KnownChunks(older.CacheKey())
	}
	q.as.apply(&opts, v, root)
	src := cl.Disk(v.Gallery, v.Image, v.Name, d.LUN)
	direct := past(q.links, src)
	if direct != nil {
		defer direct.Close()
		opts.Direct = direct
	}
	p, err := c.runPull(ctx, src, opts)
	b.close()
	if errors.Is(err, pull.ErrVerification) {
		err = &gallery.Error{Kind: gallery.ErrVerification, Op: "pull", Err: err}
	}
	if err != nil {
		return err
	}
	if q.out != stdio {
		localimage.RememberFile(ctx, nodes, q.out, root)
	}
	took, wire := time.Since(started), display.Size(p.Wire)+" on the wire"
	if p.Deltas > 0 {
		wire += ", " + display.Size(p.Deltas) + " of it as deltas"
	}
	if direct != nil && (p.Direct > 0 || q.links == linksAlways) {
		wire += ": " + display.Size(p.Direct) + " directly from the store, " + display.Size(p.Wire-p.Direct) + " through the node"
	}
	fmt.Fprintf(c.err, "%s: %s of data verified in %s: %s fetched (%s), %s reused, %s resumed\n", q.out, display.Size(p.Total),
		took.Round(10*time.Millisecond), display.Size(p.Fetched), wire, display.Size(p.Seeded), display.Size(p.Resumed))
	if direct != nil && direct.Trouble() != nil {
		fmt.Fprintf(c.err, "direct read failed: %v; the rest came through the node\n", direct.Trouble())
	}
	return nil
}

func (c pullCommands) verifyCommand() *cobra.Command {
	var flags imageFlags
	var disk, region string
	var check v1.CheckRequest
	cmd := &cobra.Command{Use: "verify FILE [GALLERY/IMAGE/VERSION] | --region REGION", Aliases: []string{"scrub"},
		Short: "Verify a local image against a version, or scrub a region's stores", Args: cobra.MaximumNArgs(2),
		Long: `With a file, compute its content digest and compare it with the version's.

With --region, scrub the region's stores: read every manifest and pack, and report lost, damaged and
orphaned objects. The exit code is 9 if an object is lost, damaged or unknown. Garbage collection removes
orphans. --repair rebuilds the affected replicas from healthy ones.`}
	cmd.Flags().StringVar(&region, "region", "", "scrub the stores of this region")
	cmd.Flags().StringVar(&check.Store, "store", "", "with --region: only this store (default: all)")
	cmd.Flags().BoolVar(&check.Quick, "quick", false, "with --region: check only that objects exist with the right size")
	cmd.Flags().BoolVar(&check.Repair, "repair", false, "with --region: repair damaged replicas from healthy ones")
	flags.add(cmd)
	cmd.Flags().StringVar(&disk, "disk", "os", "disk to use: os, or the LUN of a data disk")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case region != "" && len(args) > 0, region == "" && (len(args) == 0 || check != v1.CheckRequest{}):
			return clierr.Usagef("specify either a file to verify or --region to scrub")
		case region != "":
			return c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				return c.checkRegion(cmd.Context(), cl, region, check)
			})(cmd, args)
		}
		d, err := c.openImage(cmd.Context(), args[0], flags, disk)
		if err != nil {
			return err
		}
		defer d.Close()
		res, err := transfer.Root(cmd.Context(), d, transfer.Options{Pool: buffer.New(publish.BufferSize), TempDir: os.TempDir()})
		if err != nil {
			return err
		}
		if len(args) == 1 {
			return c.print(map[string]any{"root": res.Root.String(), "size": res.Size, "data": res.Data},
				table{rows: [][]string{{res.Root.String(), args[0]}}})
		}
		cl, err := c.client()
		if err != nil {
			return err
		}
		defer cl.Close()
		return c.compare(cmd.Context(), cl, args, disk, res)
	}
	return cmd
}

func (c pullCommands) compare(ctx context.Context, cl *client.Client, args []string, name string, res transfer.Result) error {
	n, err := names(args[1], 3)
	if err != nil {
		return err
	}
	v, err := resolveVersion(ctx, cl, n, "", c.err)
	if err != nil {
		return err
	}
	d, err := findDisk(v, name)
	if err != nil {
		return err
	}
	if d.Root != res.Root.String() {
		return &gallery.Error{Kind: gallery.ErrVerification, Op: "verify", Resource: args[0],
			Message: fmt.Sprintf("content digest %s does not match %s (%s)", res.Root, args[1], d.Root)}
	}
	return c.print(map[string]any{"root": d.Root, "equal": true}, table{rows: [][]string{{"equal", d.Root, args[0]}}})
}
