package servetest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
)

// mixedBlock is the smallest hole that the chunker finds.
const mixedBlock = 64 << 10

// Mixed returns a disk of about size bytes with the extremes of real ones: holes, fills that compress over 1,000 times,
// blocks that recur in this disk and in others, random data, and a tiny tail after a hole. A third of the disks have no
// random data, so that a chunk's share of its frame can be less than a byte.
func Mixed(r *rand.Rand, size int) Disk {
	body := max(1, size/mixedBlock-1) * mixedBlock
	d := make(Disk, body+mixedBlock+[]int{1, 2, 17, 512}[r.IntN(4)])
	dense := r.IntN(3) > 0
	for block := range slices.Chunk(d[:body], mixedBlock) {
		mix(r, block, dense)
	}
	d[len(d)-1] = byte(1 + r.IntN(2))
	return d
}

// Remix returns a copy of d in which some blocks are replaced with those of [Mixed]. The tail stays.
func Remix(r *rand.Rand, d Disk, blocks int) Disk {
	d = bytes.Clone(d)
	dense := r.IntN(3) > 0
	for range blocks {
		at := r.IntN(max(1, len(d)/mixedBlock-1)) * mixedBlock
		mix(r, d[at:min(at+mixedBlock, len(d))], dense)
	}
	return d
}

// Padded extends d to whole sectors, which a cluster requires.
func (d Disk) Padded() Disk { return append(d, make(Disk, -len(d)&511)...) }

func mix(r *rand.Rand, block []byte, dense bool) {
	kinds := 4
	if dense {
		kinds = 8
	}
	clear(block)
	switch r.IntN(kinds) {
	case 0: // a hole
	case 1:
		copy(block, bytes.Repeat([]byte{byte(1 + r.IntN(255))}, len(block)))
	case 2:
		block[r.IntN(len(block))] = byte(1 + r.IntN(3))
	case 3:
		pattern := fmt.Append(nil, r.IntN(500), "pattern")
		copy(block, bytes.Repeat(pattern, len(block)/len(pattern)))
	case 4: // one of a few blocks that all disks draw from
		rand.NewChaCha8([32]byte{byte(r.IntN(6))}).Read(block)
	default:
		fill(r, block)
	}
}
