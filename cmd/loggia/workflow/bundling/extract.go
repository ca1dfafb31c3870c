package bundling

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"loggia/gallery"
	"loggia/transfer/bundle"
	"loggia/transfer/publish"
)

// Find returns the disk with a label: "os" or a LUN. An empty label selects the first disk.
func (b *Bundle) Find(label string) (Disk, error) {
	var labels []string
	for _, d := range b.Disks {
		if label == "" || label == d.Label() {
			return d, nil
		}
		labels = append(labels, d.Label())
	}
	return Disk{}, &gallery.Error{
		Kind:     gallery.ErrNotFound,
		Resource: b.path,
		Message:  fmt.Sprintf("has no disk %.40q, only %s", label, strings.Join(labels, ", ")),
	}
}

// Extract verifies a disk that Find returned, and only then calls write with it. seed must start with the disk's base,
// and is nil if the user named none.
func (b *Bundle) Extract(ctx context.Context, d Disk, seed publish.Source, write func(*bundle.Disk) error) error {
	if err := b.openScratch(); err != nil {
		return err
	}
	base, err := b.localBase(ctx, d, seed)
	if err != nil {
		return err
	}
	if err := b.reader.Load(ctx, b.scratch, b.file); err != nil {
		return classify(b.path, err)
	}
	disk, err := b.openDisk(ctx, slices.Index(b.Disks, d), base)
	if err == nil {
		err = write(disk)
	}
	return classify(b.path, err)
}

func (b *Bundle) localBase(ctx context.Context, d Disk, seed publish.Source) (*bundle.Source, error) {
	switch {
	case d.Base == nil:
		return nil, nil
	case seed == nil:
		return nil, b.missingBase(d, "name a copy of that disk with --seed")
	case seed.Size() < d.Base.Size:
		return nil, b.missingBase(d, fmt.Sprintf("--seed has %d bytes, but that disk has %d", seed.Size(), d.Base.Size))
	}
	base, err := b.scratch.Local(ctx, prefix{seed, d.Base.Size})
	if err != nil {
		return nil, fmt.Errorf("--seed: %w", err)
	}
	if base.Root() != d.Base.Root {
		return nil, b.missingBase(d, fmt.Sprintf("--seed has other content (root %s); use an unmodified copy", base.Root().Short()))
	}
	return base, nil
}

func (b *Bundle) missingBase(d Disk, why string) error {
	return &gallery.Error{
		Kind:     gallery.ErrNotFound,
		Resource: b.path,
		Message:  fmt.Sprintf("needs its base %s (disk %s, root %s): %s", b.Base, d.Label(), d.Base.Root.Short(), why),
	}
}

// prefix is the start of a disk. A block device or a rounded VHD is longer than the disk that was written to it.
type prefix struct {
	publish.Source
	size int64
}

func (p prefix) Size() int64 { return p.size }
