package replicate

import (
	"encoding/binary"
	"hash/fnv"

	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// All regions must divide a disk into the same pieces. Changing these values needs a new version of
// docs/reference/formats/wire.md.
const (
	pieceStored = 2 << 20 // approximate stored bytes per piece
	maxGroups   = 32      // pieces per span; the last one takes the remainder
)

// Piece names consecutive frames of one span in the disk's frame table.
type Piece struct {
	Span  int64
	Group uint8 // below maxGroups
}

// lane returns a number that orders pieces by their position on the disk.
func (p Piece) lane() uint64 { return uint64(p.Span)*maxGroups + uint64(p.Group) }

// groups divides the frames of a table leaf into pieces. With the frames laid end to end, each belongs to the group in
// which it starts.
func groups(t *manifest.TableLeaf) [][]manifest.Frame {
	var out [][]manifest.Frame
	var at int64
	for _, f := range t.Frames {
		for int64(len(out)-1) < min(at/pieceStored, maxGroups-1) {
			out = append(out, nil)
		}
		out[len(out)-1] = append(out[len(out)-1], f)
		at += int64(f.Stored)
	}
	return out
}

// weight is the rendezvous hash of a region and a piece. The region with the highest weight is the piece's designee.
func weight(region string, root chunk.ID, p Piece) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(region))
	var b [9]byte
	binary.LittleEndian.PutUint64(b[:], uint64(p.Span))
	b[8] = p.Group
	_, _ = h.Write(b[:])
	_, _ = h.Write(root[:])
	// FNV mixes the last bytes poorly into the high bits, so apply the splitmix64 finalizer.
	z := h.Sum64()
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}
