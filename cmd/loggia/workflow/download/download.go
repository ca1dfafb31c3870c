// Package download writes a disk of a version to a file, a block device or a stream, and verifies it.
package download

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"loggia/agent/localimage"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/cmd/loggia/workflow/trust"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/transfer/known"
	"loggia/transfer/pull"
)

// Options say which disk is pulled, where it is written and how.
type Options struct {
	Disk   string    // os or a LUN
	Out    string    // a path, or imagefile.Stdio
	Stdout io.Writer // receives the disk if Out is imagefile.Stdio
	Format imagefile.Output
	NoSync bool

	Seed       string // an older image whose data is reused; "" for the existing output, if any
	SeedInput  imagefile.Input
	SeedIsBlob bool // the seed is a package, whose bytes are used as they are
	Deltas     pull.DeltaMode
	Direct     DirectMode

	Progress func(pull.Progress) // optional
}

// DirectMode says when a pull reads directly from the object store.
type DirectMode int

const (
	DirectIfReachable DirectMode = iota
	DirectAlways
	DirectNever
)

// reader returns the reader for direct reads, or nil if they are turned off.
func (m DirectMode) reader(d *client.Disk) *client.Direct {
	switch m {
	case DirectAlways:
		return d.Direct()
	case DirectNever:
		return nil
	}
	return d.IfReachable()
}

// Disk pulls one disk of a resolved version, and logs the progress and a summary.
func Disk(ctx context.Context, log progress.Log, cl *client.Client, v v1.Version, o Options) (p pull.Progress, _ error) {
	if err := trust.CheckUsable(v, log.Display()); err != nil {
		return p, err
	}
	d, err := param.FindDisk(v, o.Disk)
	if err != nil {
		return p, err
	}
	root, err := digest.Parse(d.Root)
	if err != nil {
		return p, fmt.Errorf("root of the disk: %w", err)
	}

	older, err := o.chooseSeed(ctx, log, d, root)
	if err != nil {
		return p, err
	}
	if older != nil {
		defer older.close()
	}

	src := cl.Disk(v.Gallery, v.Image, v.Name, d.LUN)
	if err := o.Format.Prepare(ctx, log, o.Out, src, root, d.Size); err != nil {
		return p, err
	}

	b := progress.NewBoard(log.Display())
	started := time.Now()
	nodes := known.NewRecorder()
	opts := pull.Options{
		Root:    root,
		Out:     o.Out,
		TempDir: imagefile.TempDirFor(o.Out),
		NoSync:  o.NoSync,
		Deltas:  o.Deltas,
		Nodes:   nodes.Put,
		Progress: func(p pull.Progress) {
			b.Set(progress.Bar{
				Name:     "pull",
				Done:     max(p.Done(), p.Compared),
				Total:    p.Total,
				Complete: p.Total == 0,
				Note:     printable.Size(p.Received()) + " fetched",
			}.WithRate(started))
			if o.Progress != nil {
				o.Progress(p)
			}
		},
	}

	if older != nil {
		opts.Seed = older.Disk
		opts.SeedDone = older.close
		opts.SeedIsOut = older.isOut
		opts.Known = older.known
		if o.Out != imagefile.Stdio && (older.Image == nil || !older.Image.Unpacked) { // sharing with a temporary file saves nothing
			opts.SeedFile = diskformat.MapFile(older.Disk.Disk)
		}
	}
	o.Format.Apply(&opts, v, root)

	direct := o.Direct.reader(src)
	if direct != nil {
		defer direct.Close()
		opts.Direct = direct
	}

	p, err = Run(ctx, o.Stdout, src, opts)
	b.Close()
	if errors.Is(err, pull.ErrVerification) {
		err = &gallery.Error{Kind: gallery.ErrVerification, Op: "pull", Err: err}
	}
	if err != nil {
		return p, err
	}

	if o.Out != imagefile.Stdio {
		localimage.RememberFile(ctx, nodes, o.Out, root)
		imagefile.WarnAfterWrite(log, o.Out)
	}

	o.logSummary(log, p, direct, time.Since(started))
	return p, nil
}

func (o Options) logSummary(log progress.Log, p pull.Progress, direct *client.Direct, took time.Duration) {
	if p.Current {
		log.Notef("%s: already current, %s of data verified in %s", o.Out, printable.Size(p.Total), took.Round(10*time.Millisecond))
		return
	}
	wire := printable.Size(p.Received()) + " on the wire"
	if p.Deltas > 0 {
		wire += ", " + printable.Size(p.Deltas) + " of it as deltas"
	}
	if direct != nil && (p.Direct > 0 || o.Direct == DirectAlways) {
		wire += ": " + printable.Size(p.Direct) + " directly from the store, " + printable.Size(p.Received()-p.Direct) + " through the node"
	}
	reused := printable.Size(p.Seeded) + " reused"
	if p.Shared > 0 {
		reused += " (" + printable.Size(p.Shared) + " shared with the seed)"
	}
	log.Notef("%s: %s of data verified in %s: %s fetched (%s), %s, %s resumed", o.Out, printable.Size(p.Total),
		took.Round(10*time.Millisecond), printable.Size(p.Fetched), wire, reused, printable.Size(p.Resumed))
	if direct != nil && direct.Trouble() != nil {
		log.Notef("direct read failed: %v; the rest came through the node", direct.Trouble())
	}

}
