package agent

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"loggia/agent/driver"
	"loggia/agent/localimage"
	"loggia/diskformat"
	"loggia/internal/budget"
	"loggia/transfer/image"
	"loggia/transfer/publish"
)

// verifyWorkers limits the cores that read one file, so that guests keep most of a large host.
const verifyWorkers = 16

// examine returns the state of an object that is about to become current. Unlike inspect, it also verifies the content
// of the object's local files, because damage need not change a file's size or modification time. If a file is damaged,
// examine records that in the journal and returns Partial. The caller must hold the object's lock.
func (w *worker) examine(ctx context.Context, h held) (driver.State, error) {
	state, err := w.inspect(ctx, h.Object)
	if err != nil || state != driver.Installed || h.current {
		return state, err
	}
	for _, file := range h.Disks {
		if file.Path == "" {
			continue
		}
		if err := file.verify(ctx, w.agent.verifying); ctx.Err() != nil {
			return state, ctx.Err()
		} else if err != nil && !isDamage(err) {
			return state, fmt.Errorf("verify %s: %w", file.Path, err)
		} else if err != nil {
			w.log.Warn("a kept file is damaged", "version", h.Release.Version, "file", file.Path, "error", err)
			w.updateObject(h.ID, func(o *object) {
				o.Damaged = true
				o.Complete = false
			})
			return driver.Partial, nil
		}
	}
	return state, nil
}

// isDamage reports whether an error of verify means that the file is damaged. System errors other than EIO do not
// count, because they come from a resource limit, a permission or a mount.
func isDamage(err error) bool {
	errno, fromSystem := errors.AsType[syscall.Errno](err)
	return err != nil && (!fromSystem || errno == syscall.EIO)
}

// usable reports whether an object is complete and undamaged.
func (w *worker) usable(ctx context.Context, id string) (usable bool) {
	_ = w.withObject(ctx, id, func(h held) error {
		state, err := w.examine(ctx, h)
		usable = err == nil && state == driver.Installed
		return err
	})
	return usable
}

// verify hashes the disk in the file, as a guest would see it, and compares the result with the expected root digest.
func (f diskFile) verify(ctx context.Context, b *budget.Budget) error {
	root, err := f.contentRoot(ctx, b)
	if err == nil && root != f.Root {
		err = fmt.Errorf("its content digest is %s instead of %s", root, f.Root)
	}
	return err
}

func (f diskFile) contentRoot(ctx context.Context, b *budget.Budget) (string, error) {
	disk, err := Seed{Path: f.Path, Format: f.Format}.Open(ctx)
	if err != nil {
		return "", err
	}
	defer disk.Close()

	result, err := publish.Root(ctx, disk, publish.Options{Budget: b, Workers: min(verifyWorkers, max(2, b.Cores()))})
	return result.Root.String(), err
}

// Open opens the disk in the file.
func (s Seed) Open(ctx context.Context) (localimage.Disk, error) {
	// A guest can write any header into a raw disk, so the content must not be parsed as an image format.
	if s.Format == diskformat.Raw {
		return localimage.OpenBlob(s.Path)
	}
	disks, err := localimage.Open(ctx, s.Path, image.Options{Format: s.Format, AsIs: true})
	if err != nil {
		return localimage.Disk{}, err
	}
	return disks[0], nil
}
