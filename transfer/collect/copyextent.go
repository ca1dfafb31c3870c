package collect

import (
	"fmt"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
)

// batchBytes is how much of an extent is in memory at a time, uncompressed.
const batchBytes = 8 << 20

// copyExtent writes chunks to new frames in their order. It stops at a batch that is unreadable.
func (d *defragmenter) copyExtent(chunks []located) error {
	for len(chunks) > 0 {
		n, size := 0, 0
		for n < len(chunks) && size < batchBytes {
			size += int(chunks[n].Length)
			n++
		}
		d.buffer = slices.Grow(d.buffer[:0], size)[:size]
		data, err := d.readBatch(chunks[:n])
		if d.Repository.ObjectFault(d.ctx, err) || d.Repository.ObjectDenied(d.ctx, err) {
			d.report.Obstacle = Unreadable
			d.findDamage(chunks[:n])
			break
		}
		if err != nil {
			return err
		}
		for i, c := range chunks[:n] {
			if err := d.copyChunk(c, data[i]); err != nil {
				return err
			}
		}
		chunks = chunks[n:]
	}
	return d.framer.Flush(d.ctx)
}

// readBatch reads chunks into d.buffer, and verifies them.
func (d *defragmenter) readBatch(chunks []located) ([][]byte, error) {
	data := make([][]byte, len(chunks))
	inFrame := map[frameKey][]int{}
	var frames []index.Location
	free := d.buffer
	for i, c := range chunks {
		data[i], free = free[:c.Length], free[c.Length:]
		key := frameOf(c.Location)
		if inFrame[key] == nil {
			frames = append(frames, c.Location)
		}
		inFrame[key] = append(inFrame[key], i)
	}

	err := d.Repository.ReadFrames(d.ctx, frames, repository.ReadOptions{}, func(loc index.Location, stored, _ []byte) error {
		plain, err := d.decode(loc.FrameID, loc.FramePlain, stored)
		if err != nil {
			return err
		}
		for _, i := range inFrame[frameOf(loc)] {
			copy(data[i], plain[min(int(chunks[i].PlainOffset), len(plain)):])
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	var hasher chunk.Hasher
	for _, b := range data {
		hasher.Add(b)
	}
	for i, id := range hasher.IDs() {
		if id != chunks[i].id {
			return nil, fmt.Errorf("%w: chunk %s does not match its digest", repository.ErrDamaged, chunks[i].id.Short())
		}
	}
	return data, nil
}

// findDamage reports the packs that made a batch fail.
func (d *defragmenter) findDamage(chunks []located) {
	inPack := map[index.Pack][]located{}
	for _, c := range chunks {
		inPack[c.In()] = append(inPack[c.In()], c)
	}
	for p, some := range inPack {
		if _, err := d.readBatch(some); d.Repository.ObjectFault(d.ctx, err) {
			d.reportDamaged(p)
		}
	}
}

// copyChunk adds a chunk to the new frame. All of its records lose their marks once that is read back.
func (d *defragmenter) copyChunk(c located, data []byte) error {
	if err := d.framer.Add(d.ctx, pack.Data, c.id, data); err != nil {
		return err
	}
	d.report.Defragmented += c.share()
	return d.view.Positions(c.id, func(at index.Position, p index.Pack) {
		d.copied.Add(at)
		d.vacated[object(p)] = true
	})
}
