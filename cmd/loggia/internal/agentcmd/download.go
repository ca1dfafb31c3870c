package agentcmd

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"loggia/agent"
	"loggia/api/client"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/transfer/chunk"
	"loggia/transfer/known"
	"loggia/transfer/pace"
	"loggia/transfer/pull"
)

const bandwidthKey pace.Key = "host"

// downloader pulls disks through the nodes, because hosts get no presigned URLs for direct reads. All its downloads
// share one bandwidth limit.
type downloader struct {
	client    *client.Client
	manifests known.Folder // of earlier downloads, which tell a node the base for its deltas
	pacer     *pace.Pacer
	log       *slog.Logger
	board     *progress.Board // may be nil
}

func newDownloader(cl *client.Client, state string, rate gallery.Rate, log *slog.Logger, board *progress.Board) *downloader {
	d := &downloader{
		client:    cl,
		manifests: known.Folder(filepath.Join(state, "manifests")),
		pacer:     pace.New(nil),
		log:       log,
		board:     board,
	}
	if rate > 0 {
		d.pacer.Set(map[pace.Key]int64{bandwidthKey: int64(rate)})
	}
	return d
}

func (d *downloader) Download(ctx context.Context, q agent.Download) error {
	root, err := digest.Parse(q.Disk.Root)
	if err != nil {
		return fmt.Errorf("root of the disk: %w", err)
	}

	nodes := known.NewRecorder()
	o := pull.Options{Root: root, Out: q.Path, TempDir: filepath.Dir(q.Path), Deltas: pull.DeltasAuto, Nodes: nodes.Put}
	o.Budget = q.Budget
	o.Spare = q.Spare
	format := imagefile.Output{Format: string(q.Format), Mode: q.Mode, Force: true} // the path is the agent's own
	format.Apply(&o, q.Version, root)

	log := d.log.With("image", q.Gallery+"/"+q.Image, "version", q.Version.Name, "disk", param.DiskName(q.Disk.LUN))
	if q.Seed.Path != "" {
		if err := d.openSeed(ctx, q.Seed, &o); err != nil {
			log.Warn("downloading without a seed", "error", err)
		} else {
			defer o.SeedDone()
		}
	}

	class := pace.Normal
	if q.Urgent {
		class = pace.High
	}
	flow := d.pacer.Flow(q.Path, class, bandwidthKey)
	defer flow.Close()
	if flow.Limited() {
		o.InFlight = limitedRequests
	}

	log.Info("downloading", "data", printable.Size(q.Disk.Data))
	began := time.Now()
	if d.board != nil {
		name := downloadName(q)
		defer d.board.Remove(name)
		o.Progress = func(p pull.Progress) {
			d.board.Set(progress.Bar{Name: name, Done: p.Done(), Total: p.Total}.WithRate(began))
		}
	}

	p, err := pull.Run(ctx, pacedDisk{d.client.Disk(q.Gallery, q.Image, q.Version.Name, q.Disk.LUN), flow}, o)
	if errors.Is(err, pull.ErrVerification) {
		err = &gallery.Error{Kind: gallery.ErrVerification, Op: "pull", Err: err}
	}
	if err != nil {
		return err
	}

	// If the manifest cannot be saved, the next download only has to chunk its seed again.
	_ = nodes.Keep(ctx, d.manifests, manifestKey(root), root)
	log.Info("downloaded", "wire", printable.Size(p.Received()), "deltas", printable.Size(p.Deltas),
		"reused", printable.Size(p.Seeded+p.Resumed),
		"shared", printable.Size(p.Shared), "took", time.Since(began).Round(10*time.Millisecond))
	return nil
}

func downloadName(q agent.Download) string {
	name := q.Gallery + "/" + q.Image + "/" + q.Version.Name
	if q.Disk.LUN != gallery.LUNOS {
		name += " disk " + param.DiskName(q.Disk.LUN)
	}
	return name
}

func (d *downloader) openSeed(ctx context.Context, seed agent.Seed, o *pull.Options) error {
	disk, err := seed.Open(ctx)
	if err != nil {
		return err
	}
	o.Seed = disk
	o.SeedFile = diskformat.MapFile(disk.Disk)
	o.SeedDone = sync.OnceFunc(func() { disk.Close() })
	if root, err := digest.Parse(seed.Root); err == nil {
		if m, err := d.manifests.Open(manifestKey(root)); err == nil && m.Root() == root {
			o.Known = m
		}
	}
	return nil
}

// manifestKey derives the key under which a manifest is cached from the disk's root digest. The usual key, the stamp of
// the disk's file, would change when a driver links or moves that file.
func manifestKey(root digest.Digest) diskformat.Stamp {
	return diskformat.Stamp{Device: binary.BigEndian.Uint64(root[:]), Inode: binary.BigEndian.Uint64(root[8:]), Size: 1}
}

// limitedRequests is the fixed number of concurrent requests under a bandwidth limit. It is low because each request
// fills its socket's buffer before the limit takes effect.
const limitedRequests = 4

// pacedDisk applies the bandwidth limit by waiting before it accepts each frame. TCP flow control then slows down the
// sending node, and the pull measures a slow network link and requests deltas.
type pacedDisk struct {
	*client.Disk
	flow *pace.Flow
}

type frameFunc = func(stored []byte, refs []chunk.Ref) error

func (d pacedDisk) paced(ctx context.Context, fn frameFunc) frameFunc {
	return func(stored []byte, refs []chunk.Ref) error {
		if _, err := pace.NewWriter(ctx, io.Discard, d.flow).Write(stored); err != nil {
			return err
		}
		return fn(stored, refs)
	}
}

func (d pacedDisk) Fetch(ctx context.Context, want []pull.Want, checked bool, fn frameFunc) error {
	return d.Disk.Fetch(ctx, want, checked, d.paced(ctx, fn))
}

func (d pacedDisk) FetchDeltas(ctx context.Context, seed chunk.ID, want []pull.Want, fn frameFunc) error {
	return d.Disk.FetchDeltas(ctx, seed, want, d.paced(ctx, fn))
}
