// Package chunk splits guest bytes into content-defined chunks and holes.
package chunk

import "loggia/internal/digest"

// ID is the SHA-256 of a chunk's plain bytes.
type ID = digest.Digest

// Ref names a chunk and gives its length in bytes.
type Ref struct {
	ID     ID
	Length uint32
}

// Hash returns the id of a chunk with these plain bytes.
func Hash(b []byte) ID { return digest.Of(b) }

// Verified splits a decompressed frame into its chunks and checks each against its id. The results point into plain. A
// result is nil if the chunk does not match its id or does not fit in plain. If wanted is not nil, chunk i is hashed
// only if wanted[i] is true, and its result is nil otherwise.
func Verified(plain []byte, refs []Ref, wanted []bool) [][]byte {
	var h Hasher
	chunks := make([][]byte, len(refs))
	for i, ref := range refs {
		if int64(ref.Length) > int64(len(plain)) {
			break
		}
		if plain != nil && (wanted == nil || wanted[i]) {
			chunks[i] = plain[:ref.Length]
			h.Add(chunks[i])
		}
		plain = plain[ref.Length:]
	}

	ids := h.IDs()
	for i := range chunks {
		if chunks[i] == nil {
			continue
		}
		if ids[0] != refs[i].ID {
			chunks[i] = nil
		}
		ids = ids[1:]
	}
	return chunks
}

// Hasher computes the ids of many chunks at once, which is several times as fast as hashing them one by one. It does not
// copy its input and is not safe for concurrent use.
type Hasher struct {
	parts [][]byte
	ids   []ID
}

// Add queues b for hashing. b must not change until IDs returns.
func (h *Hasher) Add(b []byte) { h.parts = append(h.parts, b) }

func (h *Hasher) Reset() {
	clear(h.parts)
	h.parts = h.parts[:0]
}

// IDs returns the ids of the inputs added since the last call, in order. The result is valid until the next call.
func (h *Hasher) IDs() []ID {
	h.ids = append(h.ids[:0], make([]ID, len(h.parts))...)
	digest.Sums(h.ids, h.parts)
	h.Reset()
	return h.ids
}
