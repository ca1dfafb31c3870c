package sample

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"

	"loggia/transfer/chunk"
	"loggia/transfer/publish"
)

const (
	takenPoints = 32
	takenSpans  = 8
	// maxTried limits the spans that Take tries, for a disk that does not report its zeros as holes.
	maxTried = 256
	// cellBytes is read for each point. Chunking that starts anywhere usually finds the true boundaries within that.
	cellBytes = 192 << 10
	// probeBytes is read first, to skip zeros.
	probeBytes = 4 << 10
)

// Take reads about 6 MiB of a disk, and returns up to 32 points. The same disk gives the same sample. Take skips what it
// cannot read, and leaves the error to the upload.
func Take(ctx context.Context, disk publish.Source) (s Sample) {
	params := chunk.DefaultParams()
	cutter, err := chunk.NewCutter(params, make([]byte, params.BufferSize()))
	if err != nil {
		return nil
	}
	spanBytes := int64(params.Span)
	spans := blocksWithData(disk, 0, disk.Size(), spanBytes)
	perSpan := takenPoints / min(max(len(spans), 1), takenSpans)
	buf := make([]byte, cellBytes)
	for _, start := range spans[:min(len(spans), maxTried)] {
		end := min(start+spanBytes, disk.Size())
		cells := blocksWithData(disk, start, end, cellBytes)
		for _, at := range cells[:min(len(cells), perSpan)] {
			if len(s) == takenPoints || ctx.Err() != nil {
				return s
			}
			if id, ok := chunkAt(ctx, cutter, disk, at, buf[:min(cellBytes, end-at)]); ok {
				s = append(s, PointOf(start/spanBytes, id))
			}
		}
	}
	return s
}

// blocksWithData divides a range into blocks, and returns the offsets of those with data, in a fixed random order.
func blocksWithData(disk publish.Source, from, to, size int64) (offsets []int64) {
	for at := from; at < to; {
		start, end, err := disk.NextData(at)
		if err != nil || start >= to {
			break
		}
		at += max(start-at, 0) / size * size
		for end = min(max(end, at+1), to); at < end; at += size {
			offsets = append(offsets, at)
		}
	}
	rand.New(rand.NewPCG(1, uint64(from))).Shuffle(len(offsets), func(i, j int) { offsets[i], offsets[j] = offsets[j], offsets[i] })
	return offsets
}

// chunkAt returns the last chunk that ends inside a cell.
func chunkAt(ctx context.Context, cutter *chunk.Cutter, disk publish.Source, at int64, cell []byte) (id chunk.ID, ok bool) {
	for _, part := range [][]byte{cell[:min(len(cell), probeBytes)], cell} {
		if n, _ := disk.ReadAt(part, at); n < len(part) || slices.Max(part) == 0 {
			return id, false
		}
	}
	err := cutter.Span(ctx, chunk.Dense{ReaderAt: bytes.NewReader(cell)}, 0, int64(len(cell)), func(p chunk.Piece, _ []byte) error {
		if !p.Hole && int(p.Offset)+p.Length < len(cell) {
			id, ok = p.ID, true
		}
		return nil
	})
	return id, ok && err == nil
}
