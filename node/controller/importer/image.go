package importer

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"path"
	"strings"

	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/transfer/image"
)

// loadImage finds the disks in a file. Stored disks and application packages are taken byte for byte.
// Unpacking may use half of the free space.
func (l *Loop) loadImage(ctx context.Context, j *job, f File) (*image.Image, error) {
	o := j.imp.Options
	if j.content == gallery.ContentBlob || j.imp.Source != "" {
		if o.Checksum != "" || o.Member != "" {
			return nil, fmt.Errorf("%w: checksum and member apply only to disk images", diskformat.ErrFormat)
		}
		if err := j.checkSize(f.Size()); err != nil {
			return nil, err
		}
		var content diskformat.Source = f
		if j.grow && f.Size() <= (j.sizeGiB-1)<<30 {
			content = diskformat.Assemble(j.sizeGiB<<30, diskformat.Piece{Length: f.Size(), Source: f})
		}
		blob, err := diskformat.Blob(content)
		return &image.Image{Disks: []image.Disk{{Disk: blob}}}, err
	}

	room, err := l.scratch().Room()
	if err != nil {
		return nil, err
	}
	name := ""
	if u, err := url.Parse(j.imp.URI); err == nil {
		name = path.Base(u.Path)
	}

	// Verifying takes a pass of its own, and so does the manifest of an OVA.
	readTwice := o.Checksum != "" || o.Signature != "" || strings.EqualFold(path.Ext(name), ".ova")
	if k, ok := f.(keeper); ok && readTwice {
		k.Keep(l.o.Workers)
	}

	passes := j.newPasses(f)
	if o.Signature != "" {
		err := verifySigned(f, o, func(done int64) {
			j.recordProgress(&j.verified, done)
			passes.report(done, f.Size())
		})
		if err != nil {
			return nil, err
		}
		passes = passes.fromZero()
		o.Checksum = "" // verified with the signature
	}

	options := l.imageOptions(o, room)
	options.Name = name
	options.Progress = func(done, total int64) {
		j.recordProgress(&j.unpacked, done)
		passes.report(done, total)
	}
	img, err := image.LoadSource(ctx, f, options)
	if err != nil {
		return nil, err
	}

	if err := img.RequireSingle(); err != nil && j.completeDisks == nil {
		return nil, errors.Join(err, img.Close())
	}
	if err := j.checkSize(img.Disks[0].Size()); err != nil {
		return nil, errors.Join(err, img.Close())
	}
	if j.osOf != nil && !o.AsIs {
		if err := img.CheckNotBlank(ctx); err != nil {
			return nil, errors.Join(err, img.Close())
		}
	}
	return img, nil
}

func (l *Loop) scratch() outgoing.Scratch {
	return outgoing.Scratch{Dir: l.o.TempDir, Space: l.o.Space}
}

// imageOptions returns the options for unpacking within room bytes.
func (l *Loop) imageOptions(o gallery.ImportOptions, room int64) image.Options {
	return image.Options{
		Checksum: o.Checksum,
		Member:   o.Member,
		AsIs:     o.AsIs,
		MaxFile:  l.o.Fetch.MaxSize(),
		Zstd:     l.o.Zstd,
		TempDir:  l.o.TempDir,
		Room:     max(room, 1),
		KeepFree: outgoing.Reserve(room),
		Space:    l.o.Space,
		Workers:  l.o.Workers,
		Spare:    l.o.Spare,
	}
}

// isLocal reports whether the disks that were found in f are read from a local file.
func isLocal(f File, img *image.Image) bool {
	k, ok := f.(keeper)
	return img.Decompressed || ok && k.Local()
}

// workersFor returns how many workers may read the disks that were found in f.
func (l *Loop) workersFor(f File, img *image.Image) int {
	if isLocal(f, img) {
		return l.o.Workers
	}
	return remoteWorkers
}

func (j *job) checkSize(content int64) error {
	if j.sizeGiB > 0 && content > j.sizeGiB<<30 {
		return fmt.Errorf("%w: the disk has %d bytes, more than the diskSizeGB of %d; "+
			"delete the resource and create it with a larger diskSizeGB or none", diskformat.ErrTooLarge, content, j.sizeGiB)
	}
	return nil
}
