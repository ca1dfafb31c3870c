package bootcmd

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/transfer/lazy"
)

const (
	minRecording = 1 << 20 // guest bytes; a tool that only probes the disk, such as qemu-img create, reads less
	hintTimeout  = time.Minute
)

// bootHint is the hint of one disk in the cluster. It need not exist.
type bootHint struct {
	client  *client.Client
	version v1.Version
	disk    v1.Disk
	log     *slog.Logger
}

// checkWritable finds before the boot what would keep save from working after it.
func (b bootHint) checkWritable(ctx context.Context) error {
	v := b.version
	if _, shared := gallery.ParseSharedName(v.Gallery); shared {
		return clierr.Usagef("--record: %s is shared with you; only its publisher can record a boot", v.Gallery)
	}
	if err := b.client.CheckBootHint(ctx, v.Gallery, v.Image, v.Name, v1.BootHint{LUN: b.disk.LUN, Root: b.disk.Root}); err != nil {
		return fmt.Errorf("--record: %w", err)
	}
	return nil
}

// save stores the disk's recording. It runs after ctx has ended.
func (b bootHint) save(ctx context.Context, disk *lazy.Disk) error {
	order, data := disk.Hint(gallery.MaxBootHint)
	if data < minRecording {
		return fmt.Errorf("--record: no hint was saved, because only %s of data was read and a hint needs %s; "+
			"boot a VM before you stop the command", printable.Size(data), printable.Size(minRecording))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), hintTimeout)
	defer cancel()
	v := b.version
	hint := v1.BootHint{LUN: b.disk.LUN, Root: b.disk.Root, Order: order}
	if err := b.client.SaveBootHint(ctx, v.Gallery, v.Image, v.Name, hint); err != nil {
		return fmt.Errorf("--record: save the boot hint: %w", err)
	}
	b.log.Info("saved the boot hint", "covers", printable.Size(data), "hint_bytes", len(order))
	return nil
}

// load returns the order, or nil if the disk has no hint. Reads do not depend on it, so a failure is only logged.
func (b bootHint) load(ctx context.Context) []byte {
	listCtx, cancel := context.WithTimeout(ctx, hintTimeout)
	defer cancel()
	hints, err := b.client.BootHints(listCtx, b.version.Gallery, b.version.Image, b.version.Name)
	if err != nil && ctx.Err() == nil {
		b.log.Warn("cannot read the boot hint; reads continue on demand", "error", err)
	}
	for _, h := range hints.Value {
		if h.LUN == b.disk.LUN && h.Root == b.disk.Root {
			return h.Order
		}
	}
	return nil
}

func (b bootHint) prefetch(ctx context.Context, disk *lazy.Disk, order []byte) {
	if err := disk.Prefetch(ctx, order); err == nil {
		b.log.Info("prefetched the boot hint", "fetched_bytes", disk.Fetched())
	} else if ctx.Err() == nil {
		b.log.Warn("cannot prefetch the boot hint; reads continue on demand", "error", err)
	}
}
