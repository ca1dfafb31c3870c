package deltas

import (
	"context"
	"encoding/binary"
	"slices"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// align replaces the groups of a request with those of earlier requests for the same chunks.
//
// Clients with the same seed want the same chunks, but where their requests end depends on timing. Without alignment,
// each client would have the frames at its own boundaries computed again.
func (e *Engine) align(ctx context.Context, r Request, groups []group) (aligned []group, err error) {
	if r.Seed == (chunk.ID{}) {
		return groups, nil
	}
	for _, g := range groups {
		frame := r.key('g', slices.Concat(r.Seed[:], g.frame[:]))
		unlock, err := e.locks.lock(ctx, frame)
		if err != nil {
			return nil, err
		}
		aligned = append(aligned, e.split(frame, g)...)
		unlock()
	}
	return aligned, nil
}

// split covers g with the groups that the cache lists for its frame, and lists the remaining chunks as a new group.
func (e *Engine) split(frame digest.Digest, g group) (parts []group) {
	rest := slices.Clone(g.refs)
	for n := uint64(0); len(rest) > 0; n++ {
		key := digest.Of(binary.AppendUvarint(frame[:], n))
		listed, ok := e.cache.get(key)
		if !ok {
			listed = encodeRefs(rest)
			e.cache.put(key, listed)
		}
		part := group{frame: g.frame, span: g.span, refs: decodeRefs(listed)}
		for _, ref := range part.refs {
			part.plain += int(ref.Length)
			if i := slices.Index(rest, ref); i >= 0 {
				rest = slices.Delete(rest, i, i+1)
				part.wanted = append(part.wanted, ref.ID)
			}
		}
		if len(part.wanted) > 0 {
			part.stored = int(int64(g.stored) * int64(part.plain) / int64(g.plain))
			parts = append(parts, part)
		}
	}
	return parts
}

func encodeRefs(refs []chunk.Ref) (b []byte) {
	for _, ref := range refs {
		b = binary.BigEndian.AppendUint32(append(b, ref.ID[:]...), ref.Length)
	}
	return b
}

// decodeRefs reads the result of encodeRefs, which the cache has authenticated.
func decodeRefs(b []byte) (refs []chunk.Ref) {
	for ref := range slices.Chunk(b, digest.Size+4) {
		refs = append(refs, chunk.Ref{ID: chunk.ID(ref[:digest.Size]), Length: binary.BigEndian.Uint32(ref[digest.Size:])})
	}
	return refs
}
