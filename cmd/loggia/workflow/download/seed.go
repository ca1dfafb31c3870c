package download

import (
	"context"
	"os"
	"sync"

	"loggia/agent/localimage"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/diskformat"
	"loggia/internal/digest"
	"loggia/internal/progress"
	"loggia/internal/remedy"
	"loggia/transfer/image"
	"loggia/transfer/pull"
)

// seed is an open local disk from which a pull reuses data.
type seed struct {
	localimage.Disk
	known pull.KnownManifest // nil if the cache lacks its manifest
	isOut bool               // it is the existing output
	close func()             // can be called repeatedly
}

func newSeed(disk localimage.Disk, cacheKey diskformat.Stamp) *seed {
	return &seed{Disk: disk, known: localimage.KnownChunks(cacheKey), close: sync.OnceFunc(func() { disk.Close() })}
}

// HasSeed reports whether a seed is named, or the output exists and can serve as one.
func (o Options) HasSeed() bool { return o.Seed != "" || o.existingOutput() != nil }

// existingOutput returns nil unless the output is a regular file with content.
func (o Options) existingOutput() os.FileInfo {
	info, err := os.Stat(o.Out)
	if o.Out == imagefile.Stdio || err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}
	return info
}

// chooseSeed opens the named seed, or else the existing output. It prefers the output if that is known to have the wanted
// disk. It returns nil if there is no seed.
func (o Options) chooseSeed(ctx context.Context, log progress.Log, d v1.Disk, root digest.Digest) (*seed, error) {
	if o.Seed == "" {
		return o.openOutputAsSeed(ctx, d), nil
	}
	named, err := o.openNamedSeed(ctx, log)
	if err != nil {
		return nil, err
	}
	existing := o.openOutputAsSeed(ctx, d)
	if existing == nil {
		return named, nil
	}

	a, b := named.Stamp(), existing.Stamp()
	sameDisk := a.Device == b.Device && a.Inode == b.Inode && (named.Image == nil || !named.Image.Unpacked) && named.Member == ""
	if sameDisk || existing.known != nil && existing.known.Root() == root {
		named.close()
		return existing, nil
	}
	existing.close()
	return named, nil
}

func (o Options) openNamedSeed(ctx context.Context, log progress.Log) (_ *seed, err error) {
	var disk localimage.Disk
	if o.SeedIsBlob {
		disk, err = localimage.OpenBlob(o.Seed)
	} else {
		disk, err = imagefile.OpenSeed(ctx, log, o.Seed, o.SeedInput, o.Disk)
	}
	if err != nil {
		return nil, remedy.Errorf("%s: %w", remedy.Seed, err)
	}
	if err := o.Format.CheckOverwrite(o.Out, o.Seed, disk); err != nil {
		disk.Close()
		return nil, err
	}
	return newSeed(disk, disk.CacheKey()), nil
}

// An unknown output is not worth reading if it has more than maxSeedRatio times the disk's data, plus minSeedLimit.
const (
	maxSeedRatio = 4
	minSeedLimit = 64 << 20
)

// openOutputAsSeed returns nil if the output does not exist, cannot be read or is not worth reading.
func (o Options) openOutputAsSeed(ctx context.Context, d v1.Disk) *seed {
	info := o.existingOutput()
	if info == nil {
		return nil
	}
	// A guest can write any header into a raw disk, so a file that may be this one is not parsed.
	disk, err := openExisting(ctx, o.Out, o.SeedIsBlob || o.Format.Is(diskformat.OutputRaw) && info.Size() == d.Size)
	if err != nil {
		return nil
	}
	s := newSeed(disk, disk.Stamp())
	s.isOut = true
	if s.known == nil && hasMoreData(disk, maxSeedRatio*d.Data+minSeedLimit) {
		s.close()
		return nil
	}
	return s
}

// openExisting opens a file as an image, or as raw bytes if raw is set or it is no valid image. It unpacks nothing.
func openExisting(ctx context.Context, path string, raw bool) (localimage.Disk, error) {
	if !raw {
		if disks, err := localimage.Open(ctx, path, image.Options{AsIs: true}); err == nil {
			return disks[0], nil
		}
	}
	return localimage.OpenBlob(path)
}

// hasMoreData reports whether more than limit bytes of a disk are allocated.
func hasMoreData(disk diskformat.Disk, limit int64) bool {
	for at := int64(0); at < disk.Size() && limit >= 0; {
		start, end, err := disk.NextData(at)
		if err != nil {
			break
		}
		limit -= end - start
		at = end
	}
	return limit < 0
}
