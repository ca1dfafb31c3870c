package pull

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sync/errgroup"

	"loggia/diskformat"
	"loggia/internal/atomicfile"
	"loggia/internal/diskuse"
	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// errDiffers ends the comparison of an existing output at its first difference.
var errDiffers = errors.New("the existing output differs")

// manifestToCompare returns the disk's manifest if the existing output may be current, and otherwise nil. It never
// returns a stream, which could not be read a second time.
func (p *puller) manifestToCompare(t tree) manifest.Getter {
	switch cached, isCached := p.o.Known.(KnownManifest); {
	case !p.o.SeedIsOut:
	case isCached && cached.Root() == p.o.Root:
		return cached // the caller has these nodes, so Options.Nodes need not get them
	case p.o.Known == nil && p.remote != nil && (p.seedRoot == p.o.Root || p.remote.isComplete()):
		return t
	}
	return nil
}

// keepIfCurrent reports whether Out is already the file that the pull would write, in every byte and in its mode and
// owner. In that case, it also syncs the file. Any failure only means that the pull has to write a new one.
func (p *puller) keepIfCurrent(ctx context.Context, nodes manifest.Getter) bool {
	name, err := filepath.EvalSymlinks(p.o.Out)
	if err != nil {
		return false
	}
	guard, err := diskformat.Watch(name)
	if err != nil || !p.hasFinalAttributes(name) {
		return false
	}
	file, err := diskformat.OpenBlob(name)
	if err != nil {
		return false
	}
	defer file.Close()

	if p.compareOutput(ctx, nodes, file) != nil {
		return false
	}
	if len(diskuse.Probe(name).Writers()) > 0 { // they would change this file later, but not its replacement
		return false
	}
	if !p.o.NoSync && syncExisting(name) != nil || guard.Check() != nil { // an earlier pull may not have synced it
		return false
	}
	RemoveLeftovers(name)
	return true
}

// hasFinalAttributes reports whether a new file would have the same mode and owner as the existing one. A file with a
// second hard link does not qualify, because a write through that name would change the output.
func (p *puller) hasFinalAttributes(name string) bool {
	info, err := os.Stat(name)
	if err != nil || info.Mode()&^fs.ModePerm != 0 || hostfs.Owner(info) != os.Geteuid() {
		return false
	}
	if identity, err := hostfs.Identify(name, info); err != nil || identity.Links > 1 {
		return false
	}
	if p.o.Mode != 0 {
		return info.Mode() == p.o.Mode
	}
	return !p.o.Private || !hostfs.Exposed(info)
}

func syncExisting(name string) error {
	access := os.O_RDONLY
	if runtime.GOOS == "windows" { // it flushes only a handle with write access
		access = os.O_RDWR
	}
	f, err := os.OpenFile(name, access, 0)
	if err != nil {
		return err
	}
	return errors.Join(hostfs.Sync(f), f.Close(), atomicfile.SyncDir(filepath.Dir(name)))
}

// compareOutput returns an error unless the bytes of file are the disk in the requested format.
func (p *puller) compareOutput(ctx context.Context, nodes manifest.Getter, file diskformat.Disk) error {
	layout, err := p.layout()
	if err != nil {
		return err
	}
	compared := &fileComparison{file: file}
	if p.o.Repack != nil {
		return p.compareRepacked(ctx, nodes, compared)
	}

	existing := existingOutput{&output{file: diskformat.MapFile(file).File, layout: layout}, file}
	if layout == nil {
		if file.Size() != p.root.Length {
			return errDiffers
		}
		return p.verifyDisk(ctx, nodes, existing, nil)
	}

	if err := p.verifyDisk(ctx, nodes, existing, layout); err != nil {
		return err
	}
	for at := int64(0); at < p.root.Length; {
		off, n, stored := existing.locate(at, p.root.Length-at)
		if stored {
			compared.markChecked(off, n)
		}
		at += n
	}
	size, err := layout.Finish(compared)
	if err != nil {
		return err
	}
	return compared.finish(size)
}

// compareRepacked verifies the disk in the seed, which is the output, and then packs it again without writing the result.
func (p *puller) compareRepacked(ctx context.Context, nodes manifest.Getter, compared *fileComparison) error {
	if p.o.Seed.Size() != p.root.Length {
		return errDiffers
	}
	if err := p.verifyDisk(ctx, nodes, seedReader{p.o.Seed}, nil); err != nil {
		return err
	}
	size, err := p.o.Repack(ctx, rawDisk{p.o.Seed}, compared)
	if err != nil {
		return err
	}
	return compared.finish(size)
}

// verifiable is a local disk whose chunks and holes can be verified.
type verifiable interface {
	guestReader
	isZero(at, n int64) bool
}

// verifyDisk verifies all chunks and holes of a local disk against the manifest. It adds the data to layout, unless that
// is nil, before it reads it.
func (p *puller) verifyDisk(ctx context.Context, nodes manifest.Getter, disk verifiable, layout diskformat.Layout) error {
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(p.o.Workers)
	spanSize := p.root.Shape().Span
	next := int64(0)
	err := manifest.Walk(groupCtx, nodes, p.root, func(n int64, leaf *manifest.Leaf) error {
		if !disk.isZero(next, n*spanSize-next) {
			return errDiffers
		}
		next = min((n+1)*spanSize, p.root.Length)
		if err := p.addTo(layout, span{n, leaf}); err != nil {
			return err
		}
		g.Go(func() error { return p.verifySpan(groupCtx, disk, span{n, leaf}) })
		return groupCtx.Err()
	})
	if err = errors.Join(g.Wait(), err); err == nil && !disk.isZero(next, p.root.Length-next) {
		return errDiffers
	}
	return err
}

func (p *puller) verifySpan(ctx context.Context, disk verifiable, s span) error {
	defer p.report()
	var batch outputReads
	verifyBatch := func() error {
		return batch.verify(func(seedChunk) error { return errDiffers }, func(c seedChunk, _ []byte) error {
			p.compared.Add(int64(c.Length))
			return ctx.Err()
		})
	}

	at := s.number * p.root.Shape().Span
	for _, e := range s.leaf.Entries {
		c := seedChunk{Ref: chunk.Ref{ID: e.ID, Length: e.Length}, at: at}
		at = c.end()
		if e.Hole() {
			if !disk.isZero(c.at, int64(c.Length)) {
				return errDiffers
			}
			continue
		}
		if !batch.fits(c) {
			if err := verifyBatch(); err != nil {
				return err
			}
		}
		batch.add(disk, c, c.at)
	}
	return verifyBatch()
}

// existingOutput reads the file at Out where the layout puts the guest's bytes, whatever the file's metadata say.
type existingOutput struct {
	*output
	content chunk.Source // of the file
}

func (e existingOutput) isZero(at, n int64) bool {
	for end := at + n; at < end; {
		off, length, stored := e.locate(at, end-at)
		if stored && !isZero(e.content, off, length) {
			return false
		}
		at += length
	}
	return true
}

// seedReader reads the guest's bytes from a seed.
type seedReader struct{ SeedSource }

func (s seedReader) read(b []byte, at int64) bool {
	n, _ := s.ReadAt(b, at)
	return n == len(b)
}

func (s seedReader) isZero(at, n int64) bool { return isZero(s, at, n) }

// rawDisk presents a seed as a raw disk.
type rawDisk struct{ SeedSource }

func (rawDisk) Format() diskformat.Format { return diskformat.Raw }
func (rawDisk) Close() error              { return nil }
