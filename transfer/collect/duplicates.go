package collect

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// maxDamaged limits the length of Report.Damaged.
const maxDamaged = 64

// The values in duplicates.chunks.
const (
	unread = iota
	read
	inDamagedPack // a repair will remove that whole pack from the index
)

// duplicates keeps a run from deleting the last intact copy of a chunk. Two writers that ingest the same data
// concurrently store it twice. If the copy in the live pack is damaged, the dead pack has the only intact one.
type duplicates struct {
	*Run
	ctx    context.Context
	chunks *idset.Set
}

// duplicates verifies the live frames whose chunks are also in dead packs. If one is corrupt or missing, the dead packs
// that share a chunk with its pack are kept. Frames that this run has written or already verified are skipped.
func (r *Run) duplicates(ctx context.Context) (err error) {
	some := false
	for _, d := range r.assigned.dead {
		some = some || d.shared && !d.kept
	}
	if !some {
		return nil
	}
	t := &duplicates{r, ctx, idset.New(r.TempDir, 1<<16)}
	defer func() { err = errors.Join(err, t.chunks.Close()) }()
	if err := t.each(t.find); err != nil {
		return err
	}
	bad := false
	if err := r.view.Packs(func(_ int, p index.Pack, d *pack.Directory) error {
		found, err := t.pack(p, d)
		bad = bad || found
		return err
	}); err != nil || !bad {
		return err
	}
	return t.each(t.keepIfLastCopy)
}

// each calls fn for every chunk of the dead packs that duplicate live chunks.
func (t *duplicates) each(fn func(*dead, chunk.ID) error) error {
	return t.view.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		d := t.assigned.dead[packKey(p)]
		if d == nil || d.kept || !d.shared {
			return nil
		}
		for i := range dir.Frames {
			for _, ref := range dir.Frames[i].Chunks {
				if err := fn(d, ref.ID); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// find adds a chunk to those to verify, if it is live and assigned to a pack that this run did not write.
func (t *duplicates) find(_ *dead, id chunk.ID) error {
	v, known, err := t.marks.live.Get(id)
	if err != nil || !known || v&packMask <= t.assigned.written {
		return err
	}
	_, err = t.chunks.AddNew(id, unread)
	return err
}

// keepIfLastCopy keeps a dead pack if the chunk's other copy is in a damaged pack.
func (t *duplicates) keepIfLastCopy(d *dead, id chunk.ID) error {
	v, _, err := t.chunks.Get(id)
	d.kept = d.kept || v == inDamagedPack
	return err
}

// pack verifies a live pack's frames that contain duplicated chunks, and reports whether one is corrupt or missing. As in
// assign, each chunk belongs to the first pack that lists it.
func (t *duplicates) pack(p index.Pack, d *pack.Directory) (bad bool, err error) {
	packID := packKey(p)
	if v, _, err := t.assigned.packs.Get(packID); err != nil || v&packLive == 0 {
		return false, err
	}
	var locs []index.Location
	var chunks []chunk.ID
	for i := range d.Frames {
		f := &d.Frames[i]
		owned, err := t.owned(f)
		if err != nil {
			return false, err
		}
		if len(owned) > 0 {
			chunks = append(chunks, owned...)
			locs = append(locs, index.Location{Kind: p.Kind, Epoch: p.Epoch, Pack: p.ID, PackSize: p.Size,
				FrameID: f.ID, FrameOffset: f.Offset, FrameStored: f.Stored, FramePlain: f.Plain})
		}
	}
	if len(locs) == 0 {
		return false, nil
	}
	if bad, err = t.damaged(packID, locs); err != nil || !bad {
		return false, err
	}
	t.reportDamaged(p)
	for _, id := range chunks {
		if err := t.chunks.Add(id, inDamagedPack); err != nil {
			return true, err
		}
	}
	return true, nil
}

func (r *Run) reportDamaged(p index.Pack) {
	if len(r.report.Damaged) < maxDamaged && !slices.Contains(r.report.Damaged, p) {
		r.report.Damaged = append(r.report.Damaged, p)
	}
}

// owned returns the frame's duplicated chunks that no earlier pack contained, and marks them as read.
func (t *duplicates) owned(f *pack.Frame) (out []chunk.ID, err error) {
	for _, ref := range f.Chunks {
		v, known, err := t.chunks.Get(ref.ID)
		if err != nil {
			return nil, err
		}
		if known && v == unread {
			out = append(out, ref.ID)
			if err := t.chunks.Add(ref.ID, read); err != nil {
				return nil, err
			}
		}
	}
	return out, nil
}

// damaged reports whether any of the frames is corrupt or missing. It reads each frame at most once per run.
func (t *duplicates) damaged(packID chunk.ID, locs []index.Location) (bool, error) {
	if t.broken[packID] {
		return true, nil
	}
	frame := func(loc index.Location) chunk.ID {
		return digest.Of(binary.BigEndian.AppendUint64(packID[:], uint64(loc.FrameOffset)))
	}
	var fresh []index.Location
	for _, loc := range locs {
		_, known, err := t.verified.Get(frame(loc))
		if err != nil {
			return false, err
		}
		if !known {
			fresh = append(fresh, loc)
		}
	}
	err := t.Repository.ReadFrames(t.ctx, fresh, repository.ReadOptions{},
		func(loc index.Location, _, _ []byte) error { return t.verified.Add(frame(loc), 0) })
	if err != nil && t.ctx.Err() == nil && repository.Unreadable(err) {
		t.broken[packID] = true
		return true, nil
	}
	return false, err
}
