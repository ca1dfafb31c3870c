package scrub

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/internal/uncached"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// packKey identifies a pack by kind, id and epoch, because the same content can be stored under several epochs.
func packKey(p index.Pack) chunk.ID {
	b := append([]byte{byte(p.Kind)}, p.ID[:]...)
	return digest.Of(binary.BigEndian.AppendUint64(b, p.Epoch))
}

// eachPack calls fn for every pack of every live segment, with the pack's value in c.needed.
func (c *scrubber) eachPack(ctx context.Context, fn func(p index.Pack, dir *pack.Directory, v uint64) error) error {
	last := -1
	return c.view.Packs(func(segment int, p index.Pack, dir *pack.Directory) error {
		if segment != last {
			last = segment
			c.reportProgress() // lets the caller interrupt the scrub
		}
		v, _, err := c.needed.Get(packKey(p))
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		return fn(p, dir, v)
	})
}

// countPacks sets flagListed on the packs that live segments list, and computes the totals of the progress.
func (c *scrubber) countPacks(ctx context.Context) error {
	return c.eachPack(ctx, func(p index.Pack, _ *pack.Directory, v uint64) error {
		if v&flagListed != 0 {
			return nil
		}
		c.progress.PacksTotal++
		c.progress.BytesTotal += p.Size
		c.unneeded++
		return c.needed.Add(packKey(p), v|flagListed)
	})
}

// listStore records which packs and version records exist in the store, and reports unreferenced objects.
func (c *scrubber) listStore(ctx context.Context) error {
	segments := map[repository.Object]bool{}
	for _, s := range c.State.Segments {
		segments[repository.Object{Kind: 'i', Epoch: s.Epoch, ID: s.ID}] = true
	}

	prefix := c.Repository.Keys.Prefix()
	var listed int64
	c.report(Listing, 0, c.progress.PacksTotal)
	err := c.Repository.Store.List(ctx, prefix, "", func(i blobstore.Info) error {
		listed++
		if listed%1000 == 0 {
			c.report(Listing, listed, c.progress.PacksTotal)
		}
		o, err := c.Repository.Keys.Parse(i.Key)
		switch {
		case err != nil:
			return c.Found(Finding{Kind: Unknown, Key: i.Key, Size: i.Size})
		case o.Epoch > c.State.Index || c.open[o.Epoch] || segments[o] || o.Kind == 'g':
			return nil
		case c.marked.has(i.Key):
			return nil
		case o.Kind == 'v' && c.roots[o.ID]:
			c.recorded[o.ID] = append(c.recorded[o.ID], o.Epoch)
			return nil
		case o.Kind == byte(pack.Data) || o.Kind == byte(pack.Nodes):
			p := index.Pack{Kind: pack.Kind(o.Kind), Epoch: o.Epoch, ID: o.ID}
			v, _, err := c.needed.Get(packKey(p))
			if err != nil {
				return err
			}
			if v&flagListed != 0 {
				return c.needed.Add(packKey(p), v|flagSeen|uint64(i.Size)<<sizeShift)
			}
		}
		return c.Found(Finding{Kind: Orphaned, Key: i.Key, Size: i.Size})
	})

	if err != nil {
		return fmt.Errorf("list the store: %w", err)
	}
	return nil
}

// packs checks every pack in a live segment, because a writer may deduplicate against any indexed pack. Packs without
// live chunks are checked only for existence and size, unless they are known to be damaged.
func (c *scrubber) packs(ctx context.Context) error {
	c.report(Reading, 0, c.progress.PacksTotal)
	var inPart int64
	err := c.eachPack(ctx, func(p index.Pack, _ *pack.Directory, _ uint64) error {
		if c.Part != nil && c.Part.contains(p.ID) {
			inPart++
			return nil
		}
		return c.pack(ctx, p)
	})
	if err != nil || c.Part == nil {
		return err
	}
	if err := c.Part.Reached(c.Part.From); err != nil {
		return err
	}

	steps := c.Part.steps(inPart)
	from := c.Part.From
	for some := range slices.Chunk(steps, maxSortedPacks/stepPacks) {
		var packs []index.Pack
		if inPart > 0 {
			if packs, err = c.sortedPacks(ctx, from, some[len(some)-1]); err != nil {
				return err
			}
		}
		for _, to := range some {
			for ; len(packs) > 0 && Position(packs[0].ID) < to; packs = packs[1:] {
				if err := c.pack(ctx, packs[0]); err != nil {
					return err
				}
			}
			if err := c.Part.Reached(to); err != nil {
				return err
			}
			from = to
		}
	}
	return nil
}

// sortedPacks returns the listed packs in a range of positions, in ascending order.
func (c *scrubber) sortedPacks(ctx context.Context, from, to uint64) (packs []index.Pack, err error) {
	err = c.view.Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		if at := Position(p.ID); from <= at && at < to {
			packs = append(packs, p)
		}
		return ctx.Err()
	})
	slices.SortFunc(packs, func(a, b index.Pack) int { return cmp.Compare(Position(a.ID), Position(b.ID)) })
	return packs, err
}

// pack checks a pack, unless that has been done.
func (c *scrubber) pack(ctx context.Context, p index.Pack) error {
	v, _, err := c.needed.Get(packKey(p))
	if err != nil || v&flagListed == 0 {
		return err
	}
	if err := c.needed.Add(packKey(p), v&^flagListed); err != nil {
		return err
	}
	f, err := c.inspect(ctx, p, v)
	if f != nil && err == nil {
		f.Pack = &p
		err = c.Found(*f)
	}
	if err != nil {
		return err
	}
	c.progress.Packs++
	c.progress.Bytes += p.Size
	c.report(Reading, c.progress.Packs, c.progress.PacksTotal)
	return nil
}

// inspect returns a finding for a pack, or nil if it is intact.
func (c *scrubber) inspect(ctx context.Context, p index.Pack, v uint64) (*Finding, error) {
	key := c.Repository.Keys.Pack(p.Kind, p.Epoch, p.ID)
	size := int64(v >> sizeShift)
	if v&flagSeen == 0 { // listings can lag
		info, err := c.Repository.Store.Stat(ctx, key)
		if errors.Is(err, blobstore.ErrNotFound) {
			return &Finding{Kind: Lost, Key: key, Size: p.Size}, nil
		}
		if err != nil {
			return nil, fmt.Errorf("stat %s: %w", key, err)
		}
		size = info.Size
	}
	if size != p.Size {
		return &Finding{Kind: Damaged, Key: key, Size: size, Detail: fmt.Sprintf("%d bytes, want %d", size, p.Size)}, nil
	}
	if garbage := v&(flagNeeded|flagCopy) == 0 && !c.knownDamaged(p.ID); garbage || !c.reads(p.ID) && v&flagSuspect == 0 {
		return nil, nil
	}
	c.progress.ReadPacks++
	c.progress.ReadBytes += p.Size
	return c.readAndVerify(ctx, p)
}

// Pack reads and verifies one pack. It returns a nil Finding if the pack is intact. The error is a store error.
func Pack(ctx context.Context, r *repository.Repository, p index.Pack) (*Finding, error) {
	return (&scrubber{Options: Options{Repository: r}}).readAndVerify(uncached.Require(ctx), p)
}

// readAndVerify reads a whole pack and verifies it.
func (c *scrubber) readAndVerify(ctx context.Context, p index.Pack) (*Finding, error) {
	key := c.Repository.Keys.Pack(p.Kind, p.Epoch, p.ID)
	b, f, err := c.read(ctx, key, p.Size)
	if f != nil || err != nil {
		return f, err
	}
	// If the data key is unavailable, encrypted frames are verified only by their ids, which cover every stored byte.
	dataKey, keyErr := c.Repository.DataKey(ctx)
	if err := verifyPack(b, p, frame.WithKey(c.Repository.Decoder, dataKey), keyErr != nil); err != nil {
		return &Finding{Kind: Damaged, Key: key, Size: p.Size, Detail: err.Error()}, nil
	}
	return nil, nil
}

// read reads an object of a known size, at most pack.MaxObject. It returns a Finding if the object is missing or too short.
func (c *scrubber) read(ctx context.Context, key string, size int64) ([]byte, *Finding, error) {
	body, err := c.Repository.Store.Get(ctx, key, 0, size)
	if err == nil {
		defer body.Close()
		b := make([]byte, size)
		if _, err = io.ReadFull(body, b); err == nil {
			c.failed = 0
			return b, nil, nil
		}
	}
	switch {
	case errors.Is(err, blobstore.ErrNotFound):
		return nil, &Finding{Kind: Lost, Key: key, Size: size}, nil
	case errors.Is(err, blobstore.ErrUnavailable): // a broken connection may wrap io.EOF
	case errors.Is(err, blobstore.ErrDamaged), errors.Is(err, blobstore.ErrRange),
		errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return nil, &Finding{Kind: Damaged, Key: key, Size: size, Detail: err.Error()}, nil
	}
	f, err := c.readFailed(ctx, key, size, err)
	return nil, f, err
}

// maxFailedReads is how many objects in a row may fail to be read before the scrub blames the store and ends.
const maxFailedReads = 4

// readFailed returns a Finding for an object whose reads fail although the store works, and otherwise the error.
func (c *scrubber) readFailed(ctx context.Context, key string, size int64, err error) (*Finding, error) {
	if o, _ := c.Repository.Keys.Parse(key); !c.knownDamaged(o.ID) { // the key is Loggia's own
		c.failed++
	}
	if c.failed > maxFailedReads || !c.Repository.ObjectFault(ctx, err) {
		return nil, fmt.Errorf("read %s: %w", key, err)
	}
	return &Finding{Kind: Lost, Key: key, Size: size, Detail: "its reads fail: " + err.Error()}, nil
}

// verifyPack verifies a pack's directory, its frames and their decompressed chunks.
func verifyPack(b []byte, p index.Pack, dec frame.Decompressor, skipSealed bool) error {
	dir, need, err := pack.ParseDirectory(b, int64(len(b)))
	switch {
	case err != nil:
		return err
	case dir == nil:
		return fmt.Errorf("%w: %d bytes are missing", pack.ErrCorrupt, need)
	case dir.ID() != p.ID || dir.Kind != p.Kind:
		return fmt.Errorf("%w: pack directory id mismatch", pack.ErrMismatch)
	}
	var h chunk.Hasher
	for _, f := range dir.Frames {
		h.Add(b[f.Offset:f.End()])
	}
	for i, id := range h.IDs() {
		if f := dir.Frames[i]; id != f.ID {
			return fmt.Errorf("%w: frame at %d", repository.ErrDamaged, f.Offset)
		}
	}
	for i, f := range dir.Frames {
		if skipSealed && frame.IsSealed(b[f.Offset:f.End()]) {
			continue
		}
		if err := verifyFrame(b, &dir.Frames[i], dec, &h); err != nil {
			return err
		}
	}
	return nil
}

func verifyFrame(b []byte, f *pack.Frame, dec frame.Decompressor, h *chunk.Hasher) error {
	plain, err := frame.Decode(nil, b[f.Offset:f.End()], dec)
	if err != nil {
		return fmt.Errorf("%w: frame at %d: %w", repository.ErrDamaged, f.Offset, err)
	}
	for _, ref := range f.Chunks {
		if int64(ref.Length) > int64(len(plain)) {
			return fmt.Errorf("%w: chunk %s", repository.ErrDamaged, ref.ID.Short())
		}
		h.Add(plain[:ref.Length])
		plain = plain[ref.Length:]
	}
	for i, id := range h.IDs() {
		if ref := f.Chunks[i]; id != ref.ID {
			return fmt.Errorf("%w: chunk %s", repository.ErrDamaged, ref.ID.Short())
		}
	}
	return nil
}
