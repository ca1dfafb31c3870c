package main

import (
	"encoding/binary"
	"math"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/wire"
)

// A model's frames and chunks have 1/512 of their real length, so each span starts with 128 KiB of data and ends with a
// hole. Hashing a chunk then takes one block of SHA-256.
const (
	spanBytes   = 64 << 20
	spanFrames  = 128
	frameBytes  = 1 << 10
	spanData    = spanFrames * frameBytes
	frameChunks = 22 // 42 million for each TB, as in a Debian image
	chunkBytes  = frameBytes / frameChunks
	packFrames  = 52 // real frames that fill a pack when they compress to 30%

	stampAt      = 20 // where a chunk has its only bytes that are not zero
	changedEvery = 16 // a rebuild replaces one of this many frames
)

// model is a disk that has as many spans, packs, frames and chunks as a real one that is full of unique data. Its
// manifest and index therefore have their real size.
//
// A node closes a pack when a frame repeats one of that pack with other chunk boundaries (pack.Builder.Clashes). Every
// 52nd frame does so, which gives the real number of packs without their bytes.
type model struct {
	seed  uint32 // models with different seeds share no chunk; less than 1<<24
	base  uint32 // if not 0, the model is a rebuild of the one with this seed
	spans int64
}

// spansOf returns the spans of a disk with the given data.
func spansOf(gb float64) int64 { return int64(math.Ceil(gb * 1e9 / spanBytes)) }

func (m model) size() int64 { return m.spans * spanBytes }

func startsPack(number int64) bool { return number > 0 && number%packFrames == 0 }

// fillFrame writes the content of a frame to plain, and reports whether the frame is new rather than part of the base.
func (m model) fillFrame(plain []byte, number int64) (isNew bool) {
	if startsPack(number) {
		number--
	}
	isNew = m.base == 0 || number%changedEvery == 0
	seed := m.base
	if isNew {
		seed = m.seed
	}
	clear(plain)
	for i := range int64(frameChunks) {
		binary.LittleEndian.PutUint64(plain[i*chunkBytes+stampAt:], uint64(seed)<<40|uint64(number*frameChunks+i))
	}
	return isNew
}

// fillSpan writes the data of a span to data, which has spanData bytes.
func (m model) fillSpan(data []byte, span int64) {
	for i := range int64(spanFrames) {
		m.fillFrame(data[i*frameBytes:][:frameBytes], span*spanFrames+i)
	}
}

// chunkLength returns the length of a frame's ith chunk. The bytes that remain after an even division go to the last
// chunk. In a frame that starts a pack they go to the first, which moves every boundary.
func chunkLength(number int64, i int) int {
	longest := frameChunks - 1
	if startsPack(number) {
		longest = 0
	}
	if i == longest {
		return chunkBytes + frameBytes%frameChunks
	}
	return chunkBytes
}

// spanWriter encodes the spans of a model for an upload.
type spanWriter struct {
	model
	compressor frame.Compressor
	hasher     chunk.Hasher
	data       [spanData]byte
	stored     []byte
}

// write writes a span's new frames and its leaf.
func (s *spanWriter) write(w *wire.Writer, span int64) (manifest.SpanRef, error) {
	var isNew [spanFrames]bool
	refs := make([]chunk.Ref, 0, spanFrames*frameChunks)
	for f := range int64(spanFrames) {
		number := span*spanFrames + f
		rest := s.data[f*frameBytes:][:frameBytes]
		isNew[f] = s.fillFrame(rest, number)
		for i := range frameChunks {
			length := chunkLength(number, i)
			s.hasher.Add(rest[:length])
			refs = append(refs, chunk.Ref{Length: uint32(length)})
			rest = rest[length:]
		}
	}

	leaf := manifest.Leaf{Entries: make([]manifest.Entry, 0, len(refs)+1)}
	for i, id := range s.hasher.IDs() {
		refs[i].ID = id
		leaf.AddChunk(refs[i])
	}
	leaf.AddHole(spanBytes - spanData)

	for f := range spanFrames {
		if !isNew[f] {
			continue
		}
		var err error
		if s.stored, _, err = frame.Encode(s.stored[:0], s.data[f*frameBytes:][:frameBytes], s.compressor); err != nil {
			return manifest.SpanRef{}, err
		}
		if err := w.Frame(refs[f*frameChunks:][:frameChunks], s.stored); err != nil {
			return manifest.SpanRef{}, err
		}
	}

	node, err := leaf.Encode(chunk.DefaultParams(), spanBytes)
	if err != nil {
		return manifest.SpanRef{}, err
	}
	return manifest.SpanRef{Span: span, ID: digest.Of(node), Sums: leaf.Sums()}, w.Leaf(span, node)
}
