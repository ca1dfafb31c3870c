package repository

import (
	"context"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/index"
)

const (
	// maxPrefetchBytes limits the uncompressed size of the nodes in one Prefetch call.
	maxPrefetchBytes = 2 << 20
	// maxPrefetchNodes limits the number of nodes in one Prefetch call.
	maxPrefetchNodes = 128
)

// Prefetch implements manifest.Prefetcher. It reads the frames of many nodes concurrently, and adjacent frames in one
// request. This matters because the tree of a nightly build can be spread over one pack per night.
func (v *View) Prefetch(ctx context.Context, ids []chunk.ID) (n int) {
	ids, locs := v.locatePrefix(ids)
	wanted := make(map[digest.Digest][]int, len(locs))
	var read []index.Location
	for i, loc := range locs {
		if v.nodes.get(v.cacheKey(singleNode, ids[i])).b != nil || v.nodes.get(v.cacheKey(plainFrame, loc.FrameID)).b != nil {
			continue
		}
		if wanted[loc.FrameID] == nil {
			read = append(read, loc)
		}
		wanted[loc.FrameID] = append(wanted[loc.FrameID], i)
	}

	if len(read) < 2 { // one frame is read as fast by Node
		return len(ids)
	}

	err := v.ReadFrames(ctx, read, ReadOptions{}, func(loc index.Location, stored, _ []byte) error {
		plain, err := frame.Decode(nil, stored, v.Decoder)
		if err != nil {
			return err
		}
		for _, i := range wanted[loc.FrameID] {
			b, err := extractChunk(plain, ids[i], locs[i].PlainOffset, locs[i].Length)
			if err != nil {
				return err
			}
			v.nodes.put(cached{key: v.cacheKey(singleNode, ids[i]), b: slices.Clone(b)})
		}
		return nil
	})
	if err != nil {
		return 0
	}
	return len(ids)
}

// locatePrefix returns the longest prefix of ids that exists and fits the prefetch limits, with the locations.
func (v *View) locatePrefix(ids []chunk.ID) ([]chunk.ID, []index.Location) {
	ids = ids[:min(len(ids), maxPrefetchNodes)]
	locs := make([]index.Location, len(ids))
	present := make([]bool, len(ids))
	if err := v.LookupAll(ids, func(i int, loc index.Location) error {
		locs[i] = loc
		present[i] = true
		return nil
	}); err != nil {
		return nil, nil
	}
	bytes := 0
	n := 0
	for n < len(ids) && present[n] && bytes+int(locs[n].Length) <= maxPrefetchBytes {
		bytes += int(locs[n].Length)
		n++
	}
	return ids[:n], locs[:n]
}
