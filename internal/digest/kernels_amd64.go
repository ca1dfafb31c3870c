//go:build !purego

package digest

import "github.com/klauspost/cpuid/v2"

// kernels lists the kernels of this build, the preferred one first. The SHA instructions lead because they are fast
// with only two messages.
var kernels = []*kernel{
	{
		name:      "sha",
		supported: cpuid.CPU.Supports(cpuid.AVX, cpuid.SHA),
		lanes:     2,
		minLanes:  2,
		position:  pairPosition,
		blocks: func(state *laneState, messages *[maxLanes]*byte, n int) {
			blocksPair((*[8]uint32)(state[:8]), (*[8]uint32)(state[8:]), messages[0], messages[1], n)
		},
	},
	{
		name:      "avx512",
		supported: cpuid.CPU.Supports(cpuid.AVX2, cpuid.AVX512F, cpuid.AVX512VL),
		lanes:     8,
		minLanes:  2,
		position:  vectorPosition,
		blocks:    blocksAVX512,
	},
	{
		name:      "avx2",
		supported: cpuid.CPU.Supports(cpuid.AVX, cpuid.AVX2),
		lanes:     8,
		minLanes:  3,
		position:  vectorPosition,
		blocks:    blocksAVX2,
	},
	scalar,
}

// pairPosition stores each lane's words as the SHA instructions take them: F E B A, H G D C.
func pairPosition(lane, word int) int { return 8*lane + [8]int{3, 2, 7, 6, 1, 0, 5, 4}[word] }

// vectorPosition stores the same word of all lanes in one vector.
func vectorPosition(lane, word int) int { return maxLanes*word + lane }

// blocksPair hashes n blocks of each of two messages into their states.
//
//go:noescape
func blocksPair(a, b *[8]uint32, p, q *byte, n int)

// scripts/sha256lanes generates the following functions. Run make generate after a change to it.

//go:noescape
func blocksAVX512(state *laneState, messages *[maxLanes]*byte, n int)

//go:noescape
func blocksAVX2(state *laneState, messages *[maxLanes]*byte, n int)
