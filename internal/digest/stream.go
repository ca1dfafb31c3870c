package digest

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"hash"
	"slices"
)

// Stream computes the digest of a message that arrives in parts. WriteAll advances several streams at once.
type Stream struct {
	hash   hash.Hash
	length uint64 // the bytes written so far
}

// NewStream returns the Stream of a message that starts with prefix.
func NewStream(prefix []byte) *Stream {
	s := &Stream{hash: sha256.New()}
	s.Write(prefix)
	return s
}

// Write appends data to the message.
func (s *Stream) Write(data []byte) {
	s.hash.Write(data)
	s.length += uint64(len(data))
}

// Sum returns the digest of the message so far.
func (s *Stream) Sum() Digest { return Digest(s.hash.Sum(nil)) }

// WriteAll appends the same data to each of several distinct streams.
func WriteAll(streams []*Stream, data []byte) { Kernel().kernel.writeAll(streams, data) }

func (k *kernel) writeAll(streams []*Stream, data []byte) {
	for group := range slices.Chunk(streams, k.lanes) {
		if k.gains(len(group)) && len(data) >= 2*blockSize {
			k.writeInLanes(group, data)
			continue
		}
		for _, s := range group {
			s.Write(data)
		}
	}
}

// writeInLanes hashes data into all streams at once, with one lane for each stream. The kernel handles only whole
// blocks, so crypto/sha256 hashes the bytes that complete a stream's current block, and those left over at the end.
func (k *kernel) writeInLanes(streams []*Stream, data []byte) {
	var state laneState
	var starts [maxLanes]int
	for i, s := range streams {
		starts[i] = int(-s.length % blockSize)
		s.Write(data[:starts[i]])
		k.setValue(&state, i, s.value())
	}

	size := (len(data) - slices.Max(starts[:])) / blockSize * blockSize
	var next [maxLanes]*byte
	for done := 0; done < size; done += maxBlocks * blockSize {
		for i, start := range starts {
			next[i] = &data[start+done]
		}
		k.blocks(&state, &next, min(maxBlocks, (size-done)/blockSize))
	}

	for i, s := range streams {
		s.resume(k.value(&state, i), s.length+uint64(size))
		s.Write(data[starts[i]+size:])
	}
}

// stateMagic starts the encoded state of crypto/sha256. The hash value, the current block and the length follow.
// Package hash promises that later releases of Go read this encoding, and a kernel's self-test depends on it.
const stateMagic = "sha\x03"

// value returns the hash value after the whole blocks so far.
func (s *Stream) value() (value hashValue) {
	encoded, _ := s.hash.(encoding.BinaryMarshaler).MarshalBinary() // It never fails.
	for i := range value {
		value[i] = binary.BigEndian.Uint32(encoded[len(stateMagic)+4*i:])
	}
	return value
}

// resume sets the stream to the hash value that a kernel has computed for length bytes, which must be whole blocks.
func (s *Stream) resume(value hashValue, length uint64) {
	words := value.digest()
	encoded := slices.Concat([]byte(stateMagic), words[:], make([]byte, blockSize), binary.BigEndian.AppendUint64(nil, length))
	if err := s.hash.(encoding.BinaryUnmarshaler).UnmarshalBinary(encoded); err != nil {
		panic("digest: crypto/sha256 rejects its own encoding: " + err.Error())
	}
	s.length = length
}
